using System.Globalization;
using System.IO.Compression;
using EtcdNet.Configuration.Options;
using EtcdNet.Runtime;

namespace EtcdNet.Observability.Logging;

/// <summary>
/// A log file that rotates by size: <c>etcd.log</c> is renamed to <c>etcd-2026-01-31T12-00-00.000.log</c> and
/// recreated. Old files are compressed and deleted in the background. Not thread-safe. Each write holds whole lines and
/// is never split across files.
/// </summary>
/// <remarks>
/// Serilog.Sinks.File is not used because it switches to new names (<c>etcd_001.log</c>) and does not compress.
/// </remarks>
internal sealed class RotatingFile : SequentialStream
{
    private const string TimeFormat = "yyyy-MM-dd'T'HH-mm-ss.fff";
    private const string Gz = ".gz";

    private readonly string _path;
    private readonly LogRotation _rotation;
    private readonly TimeProvider _time;
    private readonly Lock _tidyGate = new();
    private FileStream _file;
    private Task _tidying = Task.CompletedTask;

    /// <exception cref="IOException">The file cannot be opened.</exception>
    /// <exception cref="UnauthorizedAccessException">The file may not be written.</exception>
    public RotatingFile(string path, LogRotation rotation, TimeProvider time)
        : base(FileAccess.Write)
    {
        _path = Path.GetFullPath(path);
        _rotation = rotation;
        _time = time;
        _file = LogFile.Append(_path);
        Tidy();
    }

    /// <summary>Completes when the latest compression and deletion of old files has finished.</summary>
    public Task Tidying => Volatile.Read(ref _tidying);

    public override void Write(ReadOnlySpan<byte> buffer)
    {
        // Read the length each time, because another process may truncate the file. A pipe has no length.
        long length = _file.CanSeek ? _file.Length : 0;
        if (length > 0 && length > _rotation.MaxBytes - buffer.Length)
            Rotate();
        _file.Write(buffer);
    }

    /// <summary>
    /// Reopens the file by its path, and creates it if it is missing. Does nothing for a pipe. Must not run
    /// concurrently with a write. On failure, the current file stays in use.
    /// </summary>
    /// <exception cref="IOException">The file cannot be opened.</exception>
    /// <exception cref="UnauthorizedAccessException">The file is not writable.</exception>
    public void Reopen()
    {
        // Pipes are not rotated, and opening one would block until it has a reader.
        if (!_file.CanSeek)
            return;
        FileStream next = LogFile.Append(_path, LogFile.ModeOf(_file));
        _file.Dispose();
        _file = next;
    }

    public override void Write(byte[] buffer, int offset, int count) => Write(buffer.AsSpan(offset, count));

    protected override void Dispose(bool disposing)
    {
        if (disposing)
            _file.Dispose();
        base.Dispose(disposing);
    }

    private void Rotate()
    {
        try
        {
            UnixFileMode mode = LogFile.ModeOf(_file);
            if (File.Exists(_path))
                File.Move(_path, BackupPath());
            FileStream next = LogFile.Append(_path, mode);
            _file.Dispose();
            _file = next;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            // Rotation failed. Keep writing to the oversized file instead of losing lines.
            return;
        }
        Tidy();
    }

    private string BackupPath()
    {
        DateTimeOffset now = Now();
        while (true)
        {
            string time = now.ToString(TimeFormat, CultureInfo.InvariantCulture);
            string path = Path.Combine(Path.GetDirectoryName(_path)!, $"{Prefix}{time}{Path.GetExtension(_path)}");
            if (!File.Exists(path) && !File.Exists(path + Gz))
                return path;
            // The name is taken by a rotation in the same millisecond, so try the next timestamp.
            now = now.AddMilliseconds(1);
        }
    }

    private string Prefix => Path.GetFileNameWithoutExtension(_path) + "-";

    // A frozen disk must not block a thread of the pool.
    private void Tidy() => Volatile.Write(ref _tidying, Task.Factory.StartNew(() =>
    {
        lock (_tidyGate)
        {
            try
            {
                TidyNow();
            }
            catch (Exception error) when (error is IOException or UnauthorizedAccessException)
            {
                // Compressing or deleting old files failed. The next rotation tries again.
            }
        }
    }, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default));

    private void TidyNow()
    {
        if (_rotation is { MaxAge.Ticks: 0, MaxBackups: 0, Compress: false })
            return;
        List<(string Path, DateTime Time)> backups = Backups();
        DateTime oldest = _rotation.MaxAge > TimeSpan.Zero
            ? Now().DateTime - _rotation.MaxAge
            : DateTime.MinValue;
        for (int i = 0; i < backups.Count; i++)
        {
            (string path, DateTime time) = backups[i];
            if (time < oldest || (_rotation.MaxBackups > 0 && i >= _rotation.MaxBackups))
                File.Delete(path);
            else if (_rotation.Compress && !path.EndsWith(Gz, StringComparison.Ordinal))
                CompressFile(path);
        }
    }

    /// <summary>Old files, the newest first.</summary>
    private List<(string Path, DateTime Time)> Backups()
    {
        var found = new List<(string Path, DateTime Time)>();
        string extension = Path.GetExtension(_path);
        foreach (string path in Directory.EnumerateFiles(Path.GetDirectoryName(_path)!, Prefix + "*"))
        {
            string name = Path.GetFileName(path);
            string plain = name.EndsWith(extension + Gz, StringComparison.Ordinal) ? name[..^Gz.Length] : name;
            if (plain.Length <= Prefix.Length + extension.Length
                || !plain.EndsWith(extension, StringComparison.Ordinal))
                continue;
            string time = plain[Prefix.Length..^extension.Length];
            if (DateTime.TryParseExact(
                time, TimeFormat, CultureInfo.InvariantCulture, DateTimeStyles.None, out DateTime rotated))
                found.Add((path, rotated));
        }
        found.Sort(static (a, b) => b.Time.CompareTo(a.Time));
        return found;
    }

    private static void CompressFile(string path)
    {
        string partial = path + Gz + ".tmp";
        File.Delete(partial); // left by a process that was killed
        using (FileStream from = File.OpenRead(path))
        using (FileStream to = LogFile.Append(partial, LogFile.ModeOf(from)))
        using (var gzip = new GZipStream(to, CompressionLevel.Optimal))
            from.CopyTo(gzip);
        File.Move(partial, path + Gz, overwrite: true);
        File.Delete(path);
    }

    private DateTimeOffset Now() =>
        TimeZoneInfo.ConvertTime(WallClock.Now(_time), _rotation.LocalTime ? _time.LocalTimeZone : TimeZoneInfo.Utc);
}
