using System.IO.Compression;

namespace EtcdNet.Host.Tests.Snapshots;

/// <summary>Creates compressed test input.</summary>
internal static class Archives
{
    /// <summary>Compresses bytes as one gzip member.</summary>
    public static byte[] Gzip(ReadOnlySpan<byte> content)
    {
        var result = new MemoryStream();
        using (var gzip = new GZipStream(result, CompressionLevel.Fastest))
            gzip.Write(content);
        return result.ToArray();
    }

    /// <summary>Creates a zip archive. A name that ends with a slash is a directory entry.</summary>
    public static byte[] Zip(params (string Name, byte[] Content)[] entries) => Zip(CompressionLevel.Fastest, entries);

    /// <summary>Creates a zip archive with the given compression level.</summary>
    public static byte[] Zip(CompressionLevel level, params (string Name, byte[] Content)[] entries)
    {
        var result = new MemoryStream();
        using (var zip = new ZipArchive(result, ZipArchiveMode.Create))
        {
            foreach ((string name, byte[] content) in entries)
            {
                ZipArchiveEntry entry = zip.CreateEntry(name, level);
                entry.LastWriteTime = new DateTimeOffset(2020, 1, 1, 0, 0, 0, TimeSpan.Zero);
                using Stream stream = entry.Open();
                stream.Write(content);
            }
        }
        return result.ToArray();
    }
}
