using System.Globalization;

namespace EtcdNet.Testing.Processes;

/// <summary>How often a thread has left its processor.</summary>
/// <param name="Name">Of the thread.</param>
/// <param name="Waits">It went to wait for something (voluntary context switches).</param>
/// <param name="Preemptions">It had to make way for another thread (involuntary ones).</param>
public readonly record struct ThreadSwitches(string Name, long Waits, long Preemptions)
{
    /// <summary>Those of all threads of a process, by thread id.</summary>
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
                // It has ended.
            }
        }
        return threads;
    }

    /// <summary>What has been added to <paramref name="earlier"/>.</summary>
    public ThreadSwitches Since(ThreadSwitches earlier) => new(Name, Waits - earlier.Waits, Preemptions - earlier.Preemptions);

    private static long Count(string[] status, string name) => long.Parse(Field(status, name), CultureInfo.InvariantCulture);

    private static string Field(string[] status, string name) => status.First(line => line.StartsWith($"{name}:", StringComparison.Ordinal))[(name.Length + 1)..].Trim();
}
