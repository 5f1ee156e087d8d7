using System.Globalization;

namespace EtcdNet.Testing.Processes;

/// <summary>
/// A thread's context switch counts. <c>Waits</c> counts voluntary switches and <c>Preemptions</c> counts involuntary
/// ones.
/// </summary>
public readonly record struct ThreadSwitches(string Name, long Waits, long Preemptions)
{
    /// <summary>Returns the counts for all threads of a process, by thread ID.</summary>
    public static Dictionary<string, ThreadSwitches> Of(int process)
    {
        var threads = new Dictionary<string, ThreadSwitches>();
        foreach (string directory in Directory.GetDirectories($"/proc/{process}/task"))
        {
            try
            {
                string[] status = File.ReadAllLines(Path.Combine(directory, "status"));
                threads[Path.GetFileName(directory)] = new(Field(status, "Name"), Count(status, "voluntary_ctxt_switches"), Count(status, "nonvoluntary_ctxt_switches"));
            }
            catch (IOException)
            {
                // The thread has exited.
            }
        }
        return threads;
    }

    /// <summary>Returns the increase since <paramref name="earlier"/>.</summary>
    public ThreadSwitches Since(ThreadSwitches earlier) => new(Name, Waits - earlier.Waits, Preemptions - earlier.Preemptions);

    private static long Count(string[] status, string name) => long.Parse(Field(status, name), CultureInfo.InvariantCulture);

    private static string Field(string[] status, string name) => status.First(line => line.StartsWith($"{name}:", StringComparison.Ordinal))[(name.Length + 1)..].Trim();
}
