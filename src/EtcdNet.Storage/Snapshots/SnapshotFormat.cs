using System.Buffers.Binary;
using System.Text.Unicode;
using EtcdNet.Storage.Bolt;

namespace EtcdNet.Storage.Snapshots;

/// <summary>The forms in which a snapshot is accepted.</summary>
internal enum SnapshotFormat
{
    Database,
    Gzip,
    Zip,
}

/// <summary>Identifies the format of a file from its first bytes.</summary>
internal static class SnapshotFormats
{
    /// <summary>Covers both meta pages of a database with pages of up to 64 KiB.</summary>
    public const int HeadBytes = 128 << 10;

    private const int TarMagicOffset = 257;
    private const int TextSampleBytes = 512;

    private static readonly (byte[] Magic, string Description)[] s_foreign =
    [
        ([0x28, 0xB5, 0x2F, 0xFD], Compressed("zstd")),
        ([0xFD, .. "7zXZ"u8, 0], Compressed("xz")),
        ([.. "BZh"u8], Compressed("bzip2")),
        ([0x04, 0x22, 0x4D, 0x18], Compressed("lz4")),
        ([.. "7z"u8, 0xBC, 0xAF], "is a 7z archive; extract the snapshot first"),
        ([.. "Rar!"u8], "is a RAR archive; extract the snapshot first"),
        ([.. "Salted__"u8], "is encrypted with OpenSSL; decrypt it first"),
        ([.. "age-encryption.org"u8], "is encrypted with age; decrypt it first"),
        ([.. "-----BEGIN PGP"u8], "is encrypted with PGP; decrypt it first"),
        ([0xFF, 0xFE], "is UTF-16 text, not a snapshot; redirection in Windows PowerShell damages binary data"),
    ];

    /// <summary>Returns the format of a supported file.</summary>
    /// <param name="head">The first <see cref="HeadBytes"/> of the file, or all of a shorter one.</param>
    /// <param name="subject">How the error message refers to the file.</param>
    /// <exception cref="InvalidDataException">Not supported; the message says what the file is.</exception>
    public static SnapshotFormat Identify(ReadOnlySpan<byte> head, string subject) =>
        TryIdentify(head) ?? throw new InvalidDataException($"{subject} {Describe(head)}");

    /// <summary>Returns the format of a supported file, or null.</summary>
    public static SnapshotFormat? TryIdentify(ReadOnlySpan<byte> head) => head switch
    {
        [0x1F, 0x8B, ..] => SnapshotFormat.Gzip,
        [(byte)'P', (byte)'K', 3, 4, ..] or [(byte)'P', (byte)'K', 5, 6, ..] => SnapshotFormat.Zip,
        _ when !IsTar(head) && BoltMeta.DeclaredBytes(head) is not null => SnapshotFormat.Database,
        _ => null,
    };

    private static string Describe(ReadOnlySpan<byte> head)
    {
        if (head.IsEmpty)
            return "is empty";
        if (IsTar(head))
            return "is a tar archive; extract the snapshot first";
        foreach ((byte[] magic, string description) in s_foreign)
        {
            if (head.StartsWith(magic))
                return description;
        }
        if (IsText(head))
        {
            if (head.IndexOf("\"etcdnet-dump-"u8) >= 0)
                return "is a dump, not a snapshot; use 'etcdnet load' to write its keys to a cluster";
            return head.TrimStart(" \t\r\n"u8) is [(byte)'<' or (byte)'{', ..]
                ? "is text (HTML, XML or JSON), not a snapshot; a download may have saved an error response"
                : "is text, not a snapshot";
        }
        if (head.Length < BoltFormat.PageHeaderBytes + BoltFormat.MetaBytes)
            return $"is truncated: it has only {head.Length} bytes";
        if (!head.ContainsAnyExcept((byte)0))
            return "starts with nothing but zero bytes; it may not have been written completely";
        return BinaryPrimitives.ReadUInt32LittleEndian(head[BoltFormat.PageHeaderBytes..]) == BoltFormat.Magic
            ? "is a bbolt database, but both of its meta pages are damaged"
            : "is not a snapshot: it is neither a bbolt database nor gzip or zip data";
    }

    private static string Compressed(string tool) =>
        $"is compressed with {tool}, but only gzip and zip are supported; decompress it first ({tool} -d)";

    private static bool IsTar(ReadOnlySpan<byte> head) =>
        head.Length > TarMagicOffset && head[TarMagicOffset..].StartsWith("ustar"u8);

    private static bool IsText(ReadOnlySpan<byte> head)
    {
        ReadOnlySpan<byte> sample = head[..Math.Min(head.Length, TextSampleBytes)];
        Span<char> decoded = stackalloc char[TextSampleBytes];
        return !sample.ContainsAnyInRange((byte)0, (byte)8)
            && Utf8.ToUtf16(sample, decoded, out _, out _, replaceInvalidSequences: false, isFinalBlock: false)
                != System.Buffers.OperationStatus.InvalidData;
    }
}
