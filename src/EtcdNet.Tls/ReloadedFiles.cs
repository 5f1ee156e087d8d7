using EtcdNet.Core.Logging;
using EtcdNet.Storage.Disk;
using Microsoft.Win32.SafeHandles;
using Serilog;

namespace EtcdNet.Tls;

/// <summary>
/// A value that is loaded from files and reloaded when they change. <see cref="Current"/> checks their modification
/// times and lengths, which costs about ten microseconds per file, so a caller sees a change immediately. Per-request
/// callers can set an interval between checks. If the files are inconsistent or partly written, the previous value
/// stays in use and one warning is logged. Thread-safe.
/// </summary>
/// <typeparam name="T">What the files are read into.</typeparam>
internal sealed class ReloadedFiles<T>
    where T : class
{
    /// <summary>
    /// Unusable files are read again this often, because fixing their permissions changes neither their modification
    /// time nor their length.
    /// </summary>
    private static readonly TimeSpan s_retryInterval = TimeSpan.FromSeconds(1);

    private readonly string[] _paths;
    private readonly Func<T> _read;
    private readonly ILogger _log;
    private readonly Lock _gate = new();
    private readonly TimeSpan _interval;
    private readonly TimeProvider _time;
    private volatile Version _version;
    private long _looked;
    private string? _reported;
    private (FileMark[] Marks, long At)? _failed;

    /// <param name="paths">The files. Symbolic links are followed, because Kubernetes swaps them.</param>
    /// <param name="read">Loads the value, or throws an exception that describes the problem.</param>
    /// <param name="log">Receives a line for every change.</param>
    /// <param name="interval">The time between checks; zero to check on every access.</param>
    /// <param name="time">The clock for the interval.</param>
    public ReloadedFiles(IEnumerable<string> paths, Func<T> read, ILogger log, TimeSpan interval = default, TimeProvider? time = null)
    {
        (_paths, _read, _log) = ([.. paths.Distinct(StringComparer.Ordinal)], read, log);
        (_interval, _time) = (interval, time ?? TimeProvider.System);
        _looked = _time.GetTimestamp();
        _version = new Version(StatFiles(), read());
    }

    /// <summary>Called after each reload. It must return promptly.</summary>
    public Action? Changed { get; set; }

    /// <summary>The value from the current files, or the last valid value if they are unusable.</summary>
    public T Current
    {
        get
        {
            Version version = _version;
            return !IsDue() || version.Marks.SequenceEqual(StatFiles()) ? version.Value : Reload();
        }
    }

    /// <summary>
    /// Whether this caller should check the files. Of concurrent callers only one does; the others do not wait.
    /// </summary>
    private bool IsDue()
    {
        long looked = Volatile.Read(ref _looked);
        return _interval == TimeSpan.Zero
            || (_time.GetElapsedTime(looked) >= _interval && Interlocked.CompareExchange(ref _looked, _time.GetTimestamp(), looked) == looked);
    }

    private T Reload()
    {
        lock (_gate)
        {
            // Record the file state before reading, so that a concurrent change is detected next time.
            FileMark[] marks = StatFiles();
            if (_version.Marks.SequenceEqual(marks))
                return _version.Value;
            // If these same files failed to load recently, do not retry yet. Loading may include test handshakes, which
            // are too expensive to repeat for every connection.
            if (_failed is var (same, at) && same.SequenceEqual(marks) && _time.GetElapsedTime(at) < s_retryInterval)
                return _version.Value;
            try
            {
                _version = new Version(marks, _read());
                (_reported, _failed) = (null, null);
                _log.With(("files", _paths)).Information("reloaded changed files");
                Changed?.Invoke();
            }
            catch (Exception error) when (error is not OutOfMemoryException)
            {
                if (_reported != error.Message)
                    _log.With(("files", _paths), ("error", error.Message)).Warning("cannot use changed files; keeping their previous contents");
                (_reported, _failed) = (error.Message, (marks, _time.GetTimestamp()));
            }
            return _version.Value;
        }
    }

    private FileMark[] StatFiles() => Array.ConvertAll(_paths, static path => FileMark.Of(path));

    private sealed record Version(FileMark[] Marks, T Value);

    private readonly record struct FileMark(long Length, DateTime Written, string? Target)
    {
        public static FileMark Of(string path)
        {
            try
            {
                // One stat call is enough for a regular file. For a symbolic link, it would return the link's own
                // timestamp, so the target must be opened.
                var plain = new FileInfo(path);
                if (plain.Exists && !plain.Attributes.HasFlag(FileAttributes.ReparsePoint))
                    return new FileMark(plain.Length, plain.LastWriteTimeUtc, null);
                using SafeFileHandle file = File.OpenHandle(path, share: FileShare.ReadWrite | FileShare.Delete);
                return new FileMark(
                    RandomAccess.GetLength(file), File.GetLastWriteTimeUtc(file), Paths.Resolve(plain.FullName));
            }
            catch (Exception error) when (error is IOException or UnauthorizedAccessException)
            {
                return default;
            }
        }
    }
}
