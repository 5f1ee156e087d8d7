using System.Text.Json;
using System.Text.Json.Serialization;
using EtcdNet.Storage;
using EtcdNet.Storage.Disk;

namespace EtcdNet.Server.Auth;

/// <summary>
/// The simple tokens of a member as they were at some moment, so that a restart does not end them. Nothing depends on the file: without it
/// clients authenticate again. It is written beside the member's data and never synced, since a token is not worth a wait for the disk. Where others
/// may write to the directory it is not read: they could let a token stand for root.
/// </summary>
/// <param name="path">Where it is.</param>
/// <param name="member">Whose it is: the tokens of another cluster must not count.</param>
/// <param name="lastSign">See <see cref="LastSign"/>.</param>
internal sealed class TokenFile(string path, string member, DateTimeOffset lastSign)
{
    /// <summary>When the process before this one wrote to its log for the last time.</summary>
    public DateTimeOffset LastSign => lastSign;

    private const UnixFileMode WritableByOthers = UnixFileMode.GroupWrite | UnixFileMode.OtherWrite;

    /// <summary>The directories that must not be writable by other users.</summary>
    private string[] Parents { get; init; } = [Path.GetDirectoryName(path)!];

    /// <summary>Opens the token file of a locked data directory, and adopts the file of an older release.</summary>
    /// <param name="dataDirectory">The value of --data-dir.</param>
    /// <param name="member">Identifies the member and its cluster.</param>
    /// <param name="isNew">The member was just bootstrapped.</param>
    /// <param name="lastSign">See <see cref="LastSign"/>.</param>
    public static TokenFile Open(string dataDirectory, string member, bool isNew, DateTimeOffset lastSign)
    {
        string path = DirectoryLayout.TokensFile(dataDirectory);
        string legacy = LegacyLayout.TokensFile(dataDirectory);
        // A cluster that was wiped and bootstrapped again has the same IDs, but must not accept the earlier tokens.
        if (isNew)
            File.Delete(legacy);
        try
        {
            if (File.Exists(legacy) && !IsWritableByOthers(dataDirectory))
                File.Move(legacy, path, overwrite: true);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            // Clients authenticate again.
        }
        string store = Path.GetDirectoryName(path)!;
        string[] parents = [store, Path.GetDirectoryName(store)!, dataDirectory];
        return new TokenFile(path, member, lastSign) { Parents = parents };
    }

    /// <summary>What was saved last; null when there is nothing, or nothing that can be used.</summary>
    public KeptTokens? Load()
    {
        try
        {
            if (Parents.Any(IsWritableByOthers))
                return null;
            using FileStream file = File.OpenRead(path);
            return JsonSerializer.Deserialize(file, TokenFileJson.Default.KeptTokens) is { Tokens: not null } kept && kept.Member == member ? kept : null;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException or JsonException)
        {
            return null;
        }
    }

    /// <summary>Saves; false when that was not possible.</summary>
    public bool Save(KeptTokens tokens)
    {
        string next = path + ".new";
        // One of its own: a disk on which something has failed takes nothing more, and the member's has to go on.
        var disk = FileDisk.Create();
        try
        {
            using (IDiskFile file = disk.Open(next, DiskOpenMode.Create))
                file.Write(0, JsonSerializer.SerializeToUtf8Bytes(tokens with { Member = member }, TokenFileJson.Default.KeptTokens));
            disk.Rename(next, path);
            return true;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return false;
        }
    }

    private static bool IsWritableByOthers(string directory) =>
        !OperatingSystem.IsWindows() && (File.GetUnixFileMode(directory) & WritableByOthers) != 0;
}

/// <summary>What is in a <see cref="TokenFile"/>.</summary>
/// <param name="Index">All tokens of entries up to here that had not ended are in it.</param>
/// <param name="Revision">Revision of the auth store then, or a later one from before the tokens were collected.</param>
/// <param name="SavedAt">When it was made.</param>
/// <param name="Tokens">By their text.</param>
internal sealed record KeptTokens(ulong Index, ulong Revision, DateTimeOffset SavedAt, IReadOnlyDictionary<string, KeptToken> Tokens)
{
    /// <summary>Whose tokens they are.</summary>
    public string Member { get; init; } = "";
}

/// <summary>One token.</summary>
/// <param name="User">For whom it stands.</param>
/// <param name="LastUse">When it was used last.</param>
internal sealed record KeptToken(string User, DateTimeOffset LastUse);

/// <summary>Made by the compiler, so that a native build needs no reflection.</summary>
[JsonSerializable(typeof(KeptTokens))]
internal sealed partial class TokenFileJson : JsonSerializerContext;
