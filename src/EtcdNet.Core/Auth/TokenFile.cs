using System.Text.Json;
using System.Text.Json.Serialization;
using EtcdNet.Storage;
using EtcdNet.Storage.Disk;

namespace EtcdNet.Core.Auth;

/// <summary>
/// The file that preserves a member's simple tokens across restarts. It is optional: without it, clients log in again.
/// It is therefore never fsynced. The file is ignored if other users can write to its directory, because they could
/// forge a root token.
/// </summary>
/// <param name="path">The file's path.</param>
/// <param name="member">Identifies the member and its cluster, so that another cluster's tokens are ignored.</param>
/// <param name="lastWalWrite">See <see cref="LastWalWrite"/>.</param>
internal sealed class TokenFile(string path, string member, DateTimeOffset lastWalWrite)
{
    /// <summary>When the previous process last wrote to the WAL.</summary>
    public DateTimeOffset LastWalWrite => lastWalWrite;

    private const UnixFileMode WritableByOthers = UnixFileMode.GroupWrite | UnixFileMode.OtherWrite;

    /// <summary>The directories that must not be writable by other users.</summary>
    private string[] Parents { get; init; } = [Path.GetDirectoryName(path)!];

    /// <summary>Opens the token file of a data directory that this process has locked.</summary>
    /// <param name="dataDirectory">The value of --data-dir.</param>
    /// <param name="member">Identifies the member and its cluster.</param>
    /// <param name="lastWalWrite">See <see cref="LastWalWrite"/>.</param>
    public static TokenFile Open(string dataDirectory, string member, DateTimeOffset lastWalWrite)
    {
        string path = DirectoryLayout.TokensFile(dataDirectory);
        string store = Path.GetDirectoryName(path)!;
        string[] parents = [store, Path.GetDirectoryName(store)!, dataDirectory];
        return new TokenFile(path, member, lastWalWrite) { Parents = parents };
    }

    /// <summary>Loads the saved tokens. Returns null if the file is missing or unusable.</summary>
    public PersistedTokens? Load()
    {
        try
        {
            if (Parents.Any(IsWritableByOthers))
                return null;
            using FileStream file = File.OpenRead(path);
            return JsonSerializer.Deserialize(file, TokenFileJson.Default.PersistedTokens) is { Tokens: not null } kept && kept.Member == member ? kept : null;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException or JsonException)
        {
            return null;
        }
    }

    /// <summary>Saves the tokens. Returns false on failure.</summary>
    public bool Save(PersistedTokens tokens)
    {
        string next = path + ".new";
        // Use a separate disk object: after a failure it rejects all writes, which must not stop the member.
        var disk = FileDisk.Create();
        try
        {
            using (IDiskFile file = disk.Open(next, DiskOpenMode.Create))
                file.Write(0, JsonSerializer.SerializeToUtf8Bytes(tokens with { Member = member }, TokenFileJson.Default.PersistedTokens));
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

/// <summary>The content of a <see cref="TokenFile"/>.</summary>
/// <param name="Index">The file has all unexpired tokens of entries up to this index.</param>
/// <param name="Revision">The auth revision at that index or later, read before the tokens were collected.</param>
/// <param name="SavedAt">When the file was written.</param>
/// <param name="Tokens">The tokens, keyed by token string.</param>
internal sealed record PersistedTokens(ulong Index, ulong Revision, DateTimeOffset SavedAt, IReadOnlyDictionary<string, PersistedToken> Tokens)
{
    /// <summary>Identifies the member and cluster that own the tokens.</summary>
    public string Member { get; init; } = "";
}

/// <summary>The user and the last use of a saved token.</summary>
internal sealed record PersistedToken(string User, DateTimeOffset LastUse);

/// <summary>A source-generated serializer, so that the native build needs no reflection.</summary>
[JsonSerializable(typeof(PersistedTokens))]
internal sealed partial class TokenFileJson : JsonSerializerContext;
