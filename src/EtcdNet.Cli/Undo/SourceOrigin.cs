using EtcdNet.Client;
using EtcdNet.Protocol.Mvccpb;
using Google.Protobuf;
using Grpc.Core;

namespace EtcdNet.Cli.Undo;

/// <summary>The state in a snapshot, in backups or in a dump that a command reads.</summary>
/// <param name="Revision">Its revision; 0 for a dump.</param>
/// <param name="Members">The IDs of its members if it is a snapshot.</param>
/// <param name="Scan">Reads the keys with the prefix in order.</param>
/// <param name="Find">Returns its version of a key from <see cref="SourceOrigin.SampleAsync"/>, or null.</param>
/// <param name="IsDeletion">Returns whether its revision is known to have deleted keys with the prefix.</param>
internal sealed record SourceState(
    long Revision, IReadOnlyList<ulong>? Members, Func<IAsyncEnumerable<KeyValue>> Scan,
    Func<ByteString, KeyValue?> Find, Func<Task<bool>> IsDeletion);

/// <summary>
/// Checks that a source is an earlier state of the running cluster. IDs derive from flags, so unrelated and restored
/// clusters can share them. The keys are therefore compared too: even after a compaction, the revisions of a live key
/// show whether it existed at the source's revision, and whether it had the same value.
/// </summary>
internal sealed class SourceOrigin(LiveKeys cluster, ByteString prefix, bool isRevisionGiven)
{
    private const int SampleKeysMax = 80;
    private const int SampleBytesMax = 4 << 20;

    private readonly List<KeyValue> _sample = [];
    private long _sampledAfter;

    /// <summary>Selects some keys outside the prefix, because the mistake may have left none under it.</summary>
    public async Task<IEnumerable<ByteString>> SampleAsync(long current)
    {
        _sampledAfter = current;
        try
        {
            long bytes = 0;
            await foreach (KeyValue pair in cluster.ScanOutsideAsync(prefix).ConfigureAwait(false))
            {
                _sample.Add(pair);
                if (_sample.Count == SampleKeysMax || (bytes += pair.CalculateSize()) > SampleBytesMax)
                    break;
            }
        }
        catch (ClientCallException error) when (
            error.StatusCode is StatusCode.PermissionDenied or StatusCode.ResourceExhausted)
        {
            // A revert needs access only to its prefix.
        }
        return _sample.Select(static pair => pair.Key);
    }

    /// <summary>Returns why the source may belong to another cluster, or null.</summary>
    /// <param name="source">The source.</param>
    /// <param name="hasSameIds">Whether it has the ID of the running cluster, or of one of its members.</param>
    /// <param name="current">The revision of the cluster, read after the source.</param>
    public async Task<string?> FindDoubtAsync(SourceState source, bool hasSameIds, long current)
    {
        long revision = source.Revision;
        if (revision > current)
            return $"it has revision {revision}, which this cluster has not reached";
        // Backups can grow while the command runs, and a sample says nothing about later revisions.
        if (revision > _sampledAfter)
            _sample.Clear();
        if (_sample.Find(live => Contradicts(live, source.Find(live.Key), revision)) is { } other)
            return Differs(other.Key);
        bool hasHistory = await HasRevisionAsync(revision).ConfigureAwait(false), hasKeys = false;
        IAsyncEnumerable<KeyValue> own = cluster.ScanAsync(prefix, hasHistory ? revision : current);
        await foreach (KeyChange pair in KeyChange.BetweenAsync(own, source.Scan(), all: true).ConfigureAwait(false))
        {
            if (pair.Before is null ? hasHistory : Contradicts(pair.Before, pair.After, revision))
                return Differs(pair.Key);
            hasKeys |= pair.After is not null;
        }
        // Some common keys are not enough here: a cluster that began as a copy of this one has them too.
        if (!hasSameIds)
            return hasHistory && hasKeys ? null : "its cluster and member IDs differ from this cluster's";
        // Every cluster was once empty, so an empty prefix in the history confirms only a revision that the user chose.
        return (hasHistory && isRevisionGiven) || hasKeys || _sample.Exists(live => live.CreateRevision <= revision)
            ? null
            : "it has no key with the prefix, and none was found that it shares with this cluster";

        string Differs(ByteString key) =>
            $"it disagrees with this cluster about the key {key.ToStringUtf8()} at revision {revision}";
    }

    private static bool Contradicts(KeyValue live, KeyValue? saved, long revision) => live.ModRevision <= revision
        ? !live.Equals(saved)
        : live.CreateRevision <= revision && live.CreateRevision != saved?.CreateRevision;

    private async Task<bool> HasRevisionAsync(long revision)
    {
        try
        {
            await using var keys = cluster.ScanAsync(prefix, revision).ConfigureAwait(false).GetAsyncEnumerator();
            _ = await keys.MoveNextAsync();
            return true;
        }
        catch (IOException error) when (error.Message.Contains("has been compacted", StringComparison.Ordinal))
        {
            return false;
        }
    }
}
