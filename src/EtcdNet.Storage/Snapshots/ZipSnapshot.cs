using System.IO.Compression;
using EtcdNet.Storage.Progress;

namespace EtcdNet.Storage.Snapshots;

/// <summary>Finds and extracts the snapshot in a zip archive. Entry names are never used as paths.</summary>
internal static class ZipSnapshot
{
    private const int EntriesMax = 10_000;
    private const int ShownNamesMax = 5;

    /// <summary>Extracts the archive's only file, or the only one whose content can be a snapshot.</summary>
    /// <exception cref="InvalidDataException">It is damaged, or does not hold exactly one snapshot.</exception>
    public static FileStream Extract(FileStream file, string subject, string scratchDirectory, ProgressMeter? progress)
    {
        using ZipArchive archive = Parse(() => new ZipArchive(file, ZipArchiveMode.Read, leaveOpen: true));
        ZipArchiveEntry[] files = [.. Parse(() => archive.Entries).Where(IsUserFile)];
        using Stream content = Open(files is [var only] ? only : Choose(files));
        byte[] head = ScratchFile.ReadHead(content);
        return ScratchFile.Copy(head, content, subject, scratchDirectory, file.Length, progress);
    }

    /// <summary>Excludes directories and the metadata that macOS adds.</summary>
    private static bool IsUserFile(ZipArchiveEntry entry) =>
        entry.FullName.Split('/', '\\') is [.. var parents, { Length: > 0 } name] && !parents.Contains("__MACOSX")
        && name != ".DS_Store" && !name.StartsWith("._", StringComparison.Ordinal);

    private static ZipArchiveEntry Choose(ZipArchiveEntry[] files)
    {
        if (files.Length == 0)
            throw new InvalidDataException("the zip archive is empty");
        if (files.Length > EntriesMax)
            throw new InvalidDataException($"the zip archive has more than {EntriesMax} files; extract the snapshot");
        ZipArchiveEntry[] snapshots = [.. files.Where(MayBeSnapshot)];
        return snapshots switch
        {
            [var only] => only,
            [] => throw new InvalidDataException($"the zip archive holds no snapshot, only {Names(files)}"),
            _ => throw new InvalidDataException(
                $"the zip archive holds several possible snapshots ({Names(snapshots)}); extract the one you want"),
        };
    }

    private static bool MayBeSnapshot(ZipArchiveEntry entry)
    {
        using Stream content = Open(entry);
        return SnapshotFormats.TryIdentify(ScratchFile.ReadHead(content)) is not null;
    }

    private static DecompressedStream Open(ZipArchiveEntry entry)
    {
        if (entry.IsEncrypted)
            throw new InvalidDataException("the zip archive is encrypted; extract the snapshot first");
        return new DecompressedStream(Parse(entry.Open), $"{entry.FullName} in the zip archive");
    }

    private static T Parse<T>(Func<T> read)
    {
        try
        {
            return read();
        }
        catch (Exception error) when (error is InvalidDataException or ArgumentException or NotSupportedException)
        {
            throw new InvalidDataException(
                $"the zip archive is truncated, damaged or uses an unsupported feature: {error.Message}", error);
        }
    }

    private static string Names(ZipArchiveEntry[] entries) =>
        string.Join(", ", entries.Take(ShownNamesMax).Select(static entry => entry.FullName))
        + (entries.Length > ShownNamesMax ? ", ..." : "");
}
