using System.Globalization;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;

namespace EtcdNet.Host.Platform;

/// <summary>
/// Half of what a member has resident after its start are pages of the native executable that only the start has read. Given back,
/// those that are needed again come from the system's cache of files.
/// </summary>
internal static partial class ExecutableMemory
{
    private const int NotNeeded = 4;

    // Whoever has waited for the start asks at once how the member is, by ways that few requests take later.
    private static readonly TimeSpan s_afterStart = TimeSpan.FromSeconds(1);

    /// <summary>Gives the pages back a little after a start, which then has not to wait for it.</summary>
    public static async Task ReleaseAfterStartAsync(CancellationToken stopping)
    {
        await Task.Delay(s_afterStart, stopping).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (!stopping.IsCancellationRequested)
            Release();
    }

    /// <summary>Gives the pages back. Does nothing for a managed build, whose code is written at run time.</summary>
    private static void Release()
    {
        if (RuntimeFeature.IsDynamicCodeSupported || Environment.ProcessPath is not { } path)
            return;
        foreach ((nint start, nuint length) in Unwritten(path, ReadMappings(path)))
            _ = Advise(start, length, NotNeeded);
    }

    /// <summary>The mappings of a file that cannot be written and never were: the system has their content. Lines as in /proc/PID/smaps.</summary>
    internal static IEnumerable<(nint Start, nuint Length)> Unwritten(string path, IEnumerable<string> lines)
    {
        (nint Start, nuint Length)? mapping = null;
        foreach (string line in lines)
        {
            string[] fields = line.Split(' ', 6, StringSplitOptions.RemoveEmptyEntries);
            if (!fields[0].EndsWith(':'))
                mapping = fields is [var range, ['r', '-', ..], _, _, _, var file] && file.TrimStart() == path ? Parse(range) : null;
            // Pages that were written, by the loader for example, are copies: in memory, or swapped out. The second line ends what is told of both.
            else if (fields is ["Anonymous:" or "Swap:", not "0", ..])
                mapping = null;
            else if (fields[0] == "Swap:" && mapping is { } found)
                yield return found;
        }
    }

    private static (nint Start, nuint Length) Parse(string range)
    {
        int dash = range.IndexOf('-', StringComparison.Ordinal);
        nint start = nint.Parse(range.AsSpan(0, dash), NumberStyles.HexNumber, CultureInfo.InvariantCulture);
        nint end = nint.Parse(range.AsSpan(dash + 1), NumberStyles.HexNumber, CultureInfo.InvariantCulture);
        return (start, (nuint)(end - start));
    }

    /// <summary>What the system tells up to the end of the executable's mappings, which come first. To tell of gigabytes of others takes it a while.</summary>
    private static List<string> ReadMappings(string path)
    {
        var lines = new List<string>();
        bool isOwn = false;
        try
        {
            foreach (string line in File.ReadLines("/proc/self/smaps"))
            {
                bool isMapping = !line.Split(' ', 2)[0].EndsWith(':');
                if (isMapping && isOwn && !line.EndsWith(path, StringComparison.Ordinal))
                    break;
                isOwn |= isMapping && line.EndsWith(path, StringComparison.Ordinal);
                lines.Add(line);
            }
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return [];
        }
        return lines;
    }

    [LibraryImport("libc", EntryPoint = "madvise")]
    private static partial int Advise(nint start, nuint length, int advice);
}
