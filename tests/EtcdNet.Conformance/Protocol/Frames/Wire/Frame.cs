using System.Buffers.Binary;

namespace EtcdNet.Conformance.Protocol.Frames.Wire;

/// <summary>The frame types of RFC 9113, section 6.</summary>
internal enum FrameType : byte
{
    Data,
    Headers,
    Priority,
    Reset,
    Settings,
    PushPromise,
    Ping,
    GoAway,
    WindowUpdate,
    Continuation,
}

/// <summary>The error codes of RFC 9113, section 7.</summary>
internal enum ErrorCode
{
    NoError,
    ProtocolError,
    InternalError,
    FlowControlError,
    SettingsTimeout,
    StreamClosed,
    FrameSizeError,
    RefusedStream,
    Cancel,
    CompressionError,
    ConnectError,
    EnhanceYourCalm,
}

/// <summary>An HTTP/2 frame.</summary>
internal sealed record Frame(FrameType Type, int Flags, int Stream, byte[] Payload)
{
    public const int PrefixBytes = 9, PayloadBytesMax = 16_384;
    public const int EndStream = 1, Ack = 1, EndHeaders = 4, Padded = 8, HasPriority = 0x20;
    public const int TableSizeSetting = 1, WindowSetting = 4;

    public static Frame Data(int stream, byte[] bytes, bool isLast, int? padding = null) =>
        new Frame(FrameType.Data, isLast ? EndStream : 0, stream, bytes).Pad(padding);

    public static Frame Reset(int stream, ErrorCode code = ErrorCode.Cancel) =>
        new(FrameType.Reset, 0, stream, Bytes((int)code));

    public static Frame WindowUpdate(int stream, int bytes) => new(FrameType.WindowUpdate, 0, stream, Bytes(bytes));

    public static Frame Priority(int stream, int parent) => new(FrameType.Priority, 0, stream, [.. Bytes(parent), 15]);

    public static Frame Setting(int id, int value) =>
        new(FrameType.Settings, 0, 0, [(byte)(id >> 8), (byte)id, .. Bytes(value)]);

    public bool Has(int flag) => (Flags & flag) != 0;

    /// <summary>Reads a 32-bit number of the payload.</summary>
    public int NumberAt(int offset) => BinaryPrimitives.ReadInt32BigEndian(Payload.AsSpan(offset));

    public Frame Pad(int? padding) => padding is { } bytes
        ? this with { Flags = Flags | Padded, Payload = [(byte)bytes, .. Payload, .. new byte[bytes]] }
        : this;

    public void WriteTo(List<byte> output)
    {
        output.AddRange(Bytes((Payload.Length << 8) | (byte)Type));
        output.Add((byte)Flags);
        output.AddRange(Bytes(Stream));
        output.AddRange(Payload);
    }

    public override string ToString() => $"{Type} {Stream}, " + Type switch
    {
        FrameType.Reset => $"{(ErrorCode)NumberAt(0)}",
        FrameType.GoAway => $"{(ErrorCode)NumberAt(4)}",
        FrameType.WindowUpdate => $"+{NumberAt(0)}",
        FrameType.Data or FrameType.Headers when Has(EndStream) => $"{Payload.Length} bytes, flags {Flags:x}, end",
        _ => $"{Payload.Length} bytes, flags {Flags:x}",
    };

    private static byte[] Bytes(int number) =>
        [(byte)(number >> 24), (byte)(number >> 16), (byte)(number >> 8), (byte)number];
}
