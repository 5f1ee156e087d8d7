using System.ComponentModel;
using System.Diagnostics;
using System.Globalization;
using System.Runtime.InteropServices;
using System.Text;

namespace EtcdNet.Cli.Commands.Admin;

/// <summary>
/// The processes of a command that runs under a lock. They have no process group of their own, which would cut them off
/// from the terminal and from the signals for their job. A process whose parent has exited is found by its environment.
/// </summary>
/// <param name="root">The ID of the command's first process.</param>
/// <param name="mark">The variable that the command's processes inherit, as NAME=VALUE.</param>
internal sealed partial class LockedProcesses(int root, string mark)
{
    private const int Terminate = 15;
    private const int Kill = 9;
    private const int NotPermitted = 1;

    private static readonly TimeSpan s_pollInterval = TimeSpan.FromMilliseconds(20);

    private readonly byte[] _mark = Encoding.UTF8.GetBytes($"\0{mark}\0");

    // The start time distinguishes processes with the same ID.
    private readonly HashSet<(int Id, long Start)> _known = [];

    /// <summary>Sends SIGTERM, and SIGKILL after a time. Returns false if a process may not be signaled.</summary>
    public async Task<bool> StopAsync(TimeSpan grace)
    {
        var waited = Stopwatch.StartNew();
        if (!OperatingSystem.IsLinux() || Read(Environment.ProcessId) is not { } self)
            return KillTree();
        if (Read(root) is { } first)
            _known.Add((root, first.Start));
        Find(self.Start).ForEach(static id => _ = Signal(id, Terminate));
        while (waited.Elapsed + s_pollInterval < grace && Find(self.Start).Count > 0)
            await Task.Delay(s_pollInterval).ConfigureAwait(false);
        bool isPermitted = true;
        // A process can start another one between the search and the signal.
        for (HashSet<int> killed = []; Find(self.Start).FindAll(killed.Add) is [_, ..] left;)
        {
            foreach (int id in left)
                isPermitted &= Signal(id, Kill) == 0 || Marshal.GetLastPInvokeError() != NotPermitted;
            if (!isPermitted)
                break;
        }
        return isPermitted;
    }

    private static byte[] ReadFile(int id, string name)
    {
        try
        {
            return File.ReadAllBytes($"/proc/{id}/{name}");
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return [];
        }
    }

    /// <summary>Returns null if a process has exited.</summary>
    private static Entry? Read(int id)
    {
        const int State = 0, Parent = 1, Threads = 17, Start = 19;
        // The fields follow the name, which is in parentheses and can contain anything.
        string text = Encoding.Latin1.GetString(ReadFile(id, "stat"));
        string[] fields = text[(text.LastIndexOf(')') + 1)..].Split(' ', StringSplitOptions.RemoveEmptyEntries);
        return fields.Length <= Start || (fields[State], fields[Threads]) is ("Z", "1")
            ? null
            : new Entry(id, int.Parse(fields[Parent], CultureInfo.InvariantCulture),
                long.Parse(fields[Start], CultureInfo.InvariantCulture));
    }

    [LibraryImport("libc", EntryPoint = "kill", SetLastError = true)]
    private static partial int Signal(int id, int signal);

    /// <summary>Returns the running processes of the command that started at a time or later, parents first.</summary>
    private List<int> Find(long since)
    {
        Entry[] young = [.. Directory.EnumerateDirectories("/proc")
            .Select(static path => int.TryParse(Path.GetFileName(path), out int id) ? Read(id) : null)
            .OfType<Entry>().Where(each => each.Start >= since).OrderBy(static each => each.Start)];
        List<Entry> found = [.. young.Where(each => _known.Contains((each.Id, each.Start)) || IsMarked(each.Id))];
        ILookup<int, Entry> children = young.Except(found).ToLookup(static each => each.Parent);
        for (int i = 0; i < found.Count; i++)
            found.AddRange(children[found[i].Id]);
        _known.UnionWith(found.Select(static each => (each.Id, each.Start)));
        return found.ConvertAll(static each => each.Id);
    }

    private bool IsMarked(int id) => ((byte[])[0, .. ReadFile(id, "environ")]).AsSpan().IndexOf(_mark) >= 0;

    // Without /proc, the children of a process cannot be found once SIGTERM has ended it.
    private bool KillTree()
    {
        try
        {
            using Process process = Process.GetProcessById(root);
            process.Kill(entireProcessTree: true);
            return true;
        }
        catch (Exception error) when (error is ArgumentException or AggregateException or Win32Exception)
        {
            // The first of these means that the process has exited.
            return error is ArgumentException;
        }
    }

    private sealed record Entry(int Id, int Parent, long Start);
}
