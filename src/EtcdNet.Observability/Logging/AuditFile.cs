using EtcdNet.Configuration.Options;
using EtcdNet.Core.Logging;
using EtcdNet.Runtime;
using EtcdNet.Storage.Disk;
using Serilog;

namespace EtcdNet.Observability.Logging;

/// <summary>
/// The file of the audit log. A member must run even if it cannot be opened, so each write tries again, and the cause
/// of a failure is logged. Not thread-safe.
/// </summary>
internal sealed class AuditFile(string path, LogRotation rotation, TimeProvider time, ILogger log)
    : SequentialStream(FileAccess.Write)
{
    private readonly string _path = Path.GetFullPath(path);
    private readonly LogThrottle _errors = new(time, 1, TimeSpan.FromMinutes(1));
    private RotatingFile? _file;
    private bool _mayEndInPartialLine;

    /// <summary>Creates the file and its directory, so that a wrong path shows before the first write.</summary>
    public void Open() => TryWrite([]);

    /// <inheritdoc cref="RotatingFile.Reopen"/>
    public void Reopen() => _file?.Reopen();

    public override void Write(byte[] buffer, int offset, int count) => Write(buffer.AsSpan(offset, count));

    public override void Write(ReadOnlySpan<byte> buffer)
    {
        if (!TryWrite(buffer))
            throw new IOException($"cannot write {_path}");
    }

    private bool TryWrite(ReadOnlySpan<byte> buffer)
    {
        try
        {
            _file ??= Create();
            if (_mayEndInPartialLine)
                _file.Write("\n"u8);
            _mayEndInPartialLine = true;
            _file.Write(buffer);
            _mayEndInPartialLine = false;
            return true;
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            _errors.Admit(log)?.With(("path", _path), ("error", error.Message))
                .Error("cannot write the audit log; changes are not recorded until that is fixed");
            return false;
        }
    }

    protected override void Dispose(bool disposing)
    {
        if (disposing)
            _file?.Dispose();
        base.Dispose(disposing);
    }

    private RotatingFile Create()
    {
        FileDisk.Create().CreateDirectoryWithParents(Path.GetDirectoryName(_path)!);
        return new RotatingFile(_path, rotation, time);
    }
}
