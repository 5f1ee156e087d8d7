using EtcdNet.Benchmarks.Http2;

namespace EtcdNet.Conformance.Protocol.Frames.Wire;

/// <summary>A stream ID, and what the server has sent on it.</summary>
internal sealed class Call(int id)
{
    public const string Ok = "OK";
    private readonly MessageReader _reader = new();
    private string _status = "no status";
    private bool _isGrpc;

    public int Id => id;

    /// <summary>The server's window updates less the bytes sent. The initial window is not included.</summary>
    public long Credit { get; set; }

    public List<byte[]> Messages { get; } = [];

    /// <summary><see cref="Ok"/> or the reason for the failure, or null while the server has not ended it.</summary>
    public string? Result { get; private set; }

    /// <summary>Collects gRPC messages. The body of any other response is ignored.</summary>
    public void OnData(byte[] bytes)
    {
        if (_isGrpc)
            _reader.Add(bytes, message => Messages.Add(message.ToArray()));
    }

    public void OnHeaders(List<Field> fields)
    {
        string? Find(string name) => fields.Find(field => field.Name == name).Value;
        _isGrpc |= Find("content-type")?.StartsWith("application/grpc", StringComparison.Ordinal) == true;
        if (Find("grpc-status") is { } code)
            _status = code == "0" ? Ok : $"gRPC status {code} ({Field.Printable(Find("grpc-message") ?? "")})";
        else if (Find(":status") is { } status)
            _status = $"HTTP status {status}";
    }

    public void OnEnd() => Result ??= _status == Ok && Messages.Count == 0 ? "status 0 without a message" : _status;

    public void OnReset(ErrorCode code) => Result ??= $"RST_STREAM {code}";
}
