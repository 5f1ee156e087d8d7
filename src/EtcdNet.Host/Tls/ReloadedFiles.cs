using EtcdNet.Host.Logging;
using Microsoft.Win32.SafeHandles;
using Serilog;

namespace EtcdNet.Host.Tls;

/// <summary>
/// Something that is made of files, and made anew when they change. <see cref="Current"/> looks at their times and lengths, which costs some ten
/// microseconds a file, so whoever asks after a change gets the change; those who ask with every request look only now and then. Files that do
/// not fit together, or are half written, change nothing: what was there stays in force, and the log says so once. Any thread.
/// </summary>
/// <typeparam name="T">What the files are read into.</typeparam>
internal sealed class ReloadedFiles<T>
    where T : class
{
    /// <summary>Unusable files are read again this often, because changes of permissions leave no mark.</summary>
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

    /// <param name="paths">The files. Links are followed, as Kubernetes changes them.</param>
    /// <param name="read">Reads them; an exception says what is wrong.</param>
    /// <param name="log">Told of every change.</param>
    /// <param name="interval">Time between two looks at the files; zero: each time.</param>
    /// <param name="time">The clock for it.</param>
    public ReloadedFiles(IEnumerable<string> paths, Func<T> read, ILogger log, TimeSpan interval = default, TimeProvider? time = null)
    {
        (_paths, _read, _log) = ([.. paths.Distinct(StringComparer.Ordinal)], read, log);
        (_interval, _time) = (interval, time ?? TimeProvider.System);
        _looked = _time.GetTimestamp();
        _version = new Version(Look(), read());
    }

    /// <summary>Made of the files as they are now, or as they last could be used.</summary>
    public T Current
    {
        get
        {
            Version version = _version;
            return !IsDue() || version.Marks.SequenceEqual(Look()) ? version.Value : Reload();
        }
    }

    /// <summary>One of those who ask at the same time goes and looks; the others need not wait for it.</summary>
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
            // Looked at before they are read: a change in between is found the next time.
            FileMark[] marks = Look();
            if (_version.Marks.SequenceEqual(marks))
                return _version.Value;
            // Reading may include test handshakes, which are too expensive to repeat for every connection.
            if (_failed is var (same, at) && same.SequenceEqual(marks) && _time.GetElapsedTime(at) < s_retryInterval)
                return _version.Value;
            try
            {
                _version = new Version(marks, _read());
                (_reported, _failed) = (null, null);
                _log.With(("files", _paths)).Information("reloaded changed files");
            }
            catch (Exception error) when (error is not OutOfMemoryException)
            {
                if (_reported != error.Message)
                    _log.With(("files", _paths), ("error", error.Message)).Warning("cannot use changed files; what they held before stays in force");
                (_reported, _failed) = (error.Message, (marks, _time.GetTimestamp()));
            }
            return _version.Value;
        }
    }

    private FileMark[] Look() => Array.ConvertAll(_paths, static path => FileMark.Of(path));

    private sealed record Version(FileMark[] Marks, T Value);

    private readonly record struct FileMark(long Length, DateTime Written, string? Target)
    {
        public static FileMark Of(string path)
        {
            try
            {
                // One look is enough for a plain file; a link has a time of its own.
                var plain = new FileInfo(path);
                if (plain.Exists && !plain.Attributes.HasFlag(FileAttributes.ReparsePoint))
                    return new FileMark(plain.Length, plain.LastWriteTimeUtc, null);
                using SafeFileHandle file = File.OpenHandle(path, share: FileShare.ReadWrite | FileShare.Delete);
                return new FileMark(RandomAccess.GetLength(file), File.GetLastWriteTimeUtc(file), File.ResolveLinkTarget(path, returnFinalTarget: true)?.FullName);
            }
            catch (Exception error) when (error is IOException or UnauthorizedAccessException)
            {
                return default;
            }
        }
    }
}
