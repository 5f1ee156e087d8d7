using EtcdNet.Cli.Client;
using EtcdNet.Client;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Runtime;
using Google.Protobuf;

namespace EtcdNet.Cli.Commands;

/// <summary><c>etcdnet ls</c>.</summary>
internal static class LsCommand
{
    public static Command Definition { get; } = new("ls", "[PREFIX]", """
        Lists the keys and folders one level below a prefix.
        A folder ends at the next slash, and KEYS counts all keys in it. REVISION is that of a key's last change.
        If the only row would be the folder PREFIX/, the table lists that folder.
        """, Listing.Flags(), RunAsync);

    private static async Task<int> RunAsync(CommandCall call)
    {
        var listing = new Listing(call, "entries");
        ByteString prefix = ArgumentEncoding.BytesOf(call, 0);
        using ClusterClient client = await ClientCommand.CreatePagingClientAsync(call).ConfigureAwait(false);
        var level = new KeyLevel(client, prefix);
        BrowseResponse page = await Listing.ReadAsync(level.NextAsync).ConfigureAwait(false);
        // Scripts rely on a fixed depth.
        if (!listing.IsJson && page is { More: false, Entries: [{ IsFolder: true } only] }
            && only.Name.Length == prefix.Length + 1)
        {
            level = new KeyLevel(client, only.Name);
            page = await Listing.ReadAsync(level.NextAsync).ConfigureAwait(false);
        }
        long revision = page.Revision;
        while (listing.Add(page.Entries, page.More, page.Revision, $"{"KEYS",9}  NAME", RowOf))
            page = await Listing.ReadAsync(level.NextAsync).ConfigureAwait(false);
        listing.End($"No readable keys at revision {revision}.", ("revision", revision));
        return 0;
    }

    private static (string, string) RowOf(BrowseEntry entry) => (entry.IsFolder ? "-" : $"{entry.ModRevision}",
        $"{(entry.IsFolder ? $"{entry.Keys}" : "-"),9}  {TerminalText.Escape(entry.Name.Span)}");
}
