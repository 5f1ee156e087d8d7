using System.Collections.Immutable;
using System.Runtime.CompilerServices;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Mvccpb;
using Google.Protobuf;
using Microsoft.Extensions.Logging;

namespace EtcdNet.Client;

public sealed partial class EtcdClient
{
    private static readonly TimeSpan s_relistDelay = TimeSpan.FromSeconds(1);

    /// <summary>Returns the changes of the keys with a prefix, in order and each once.</summary>
    /// <remarks>
    /// The watch starts with the enumeration, and from then on outlasts any outage. All watches share one stream. One
    /// that is read slowly buffers about 4 MiB, and fetches the rest when it gets there.
    /// </remarks>
    /// <param name="prefix">The prefix, which is empty for all keys.</param>
    /// <param name="fromRevision">The first revision, at most one above the current one; 0 for new changes.</param>
    /// <param name="cancellationToken">Ends the watch.</param>
    /// <exception cref="CompactedException">A compaction or a restore has discarded the watch's position.</exception>
    /// <exception cref="EtcdClientException">The watch cannot start, or is no longer permitted.</exception>
    public IAsyncEnumerable<Change> WatchAsync(
        Bytes prefix, long fromRevision = 0, CancellationToken cancellationToken = default) =>
        WatchRangeAsync(RangeOf(prefix.PrefixRange(), fromRevision), cancellationToken);

    /// <summary>Returns the changes of one key, in order and each once.</summary>
    /// <param name="key">The key.</param>
    /// <param name="fromRevision">The first revision, at most one above the current one; 0 for new changes.</param>
    /// <param name="cancellationToken">Ends the watch.</param>
    /// <inheritdoc cref="WatchAsync"/>
    public IAsyncEnumerable<Change> WatchKeyAsync(
        Bytes key, long fromRevision = 0, CancellationToken cancellationToken = default) => key.Wire.IsEmpty
        ? throw new ArgumentException("The key is empty.", nameof(key))
        : WatchRangeAsync(RangeOf((key.Wire, ByteString.Empty), fromRevision), cancellationToken);

    /// <summary>Returns the entries of a prefix, and then their new state whenever they have changed.</summary>
    /// <remarks>
    /// A state can combine several revisions, but never has a part of one. After the first state, the enumeration
    /// outlasts any outage, and lists the prefix again after a compaction or a restore.
    /// </remarks>
    /// <param name="prefix">The prefix, which is empty for all keys.</param>
    /// <param name="cancellationToken">Ends the enumeration.</param>
    /// <exception cref="EtcdClientException">The first read has failed, or reading is no longer permitted.</exception>
    public async IAsyncEnumerable<PrefixState> FollowAsync(
        Bytes prefix, [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        for (bool hasStarted = false; ; hasStarted = true)
        {
            var entries = ImmutableSortedDictionary.CreateBuilder<Bytes, Entry>();
            (long revision, HistoryCheck history) =
                await LoadAsync(prefix, entries, hasStarted, cancellationToken).ConfigureAwait(false);
            yield return new(entries.ToImmutable(), revision);
            WatchCreateRequest range = RangeOf(prefix.PrefixRange(), revision + 1);
            using var watch = new ResumingWatch(Cluster, range, Warn, cancellationToken)
            {
                History = history,
                HasStarted = true,
            };
            long applied = revision;
            // A state includes the responses that were waiting with its first one, so that a slow reader catches up.
            int waiting = 0;
            while (await Publicly(watch.NextAsync()).ConfigureAwait(false) is { Canceled: false } response)
            {
                foreach (Event change in response.Events)
                {
                    if (change.Type == Event.Types.EventType.Put)
                        entries[change.Kv.Key] = Entry.Of(change.Kv);
                    else
                        entries.Remove(change.Kv.Key);
                }
                applied = response.Events is [.., var last] ? last.Kv.ModRevision : applied;
                waiting = waiting > 0 ? Math.Min(waiting - 1, watch.Backlog) : watch.Backlog;
                if (waiting == 0 && applied > revision)
                    yield return new(entries.ToImmutable(), revision = applied);
            }
        }
    }

    private static WatchCreateRequest RangeOf((ByteString Key, ByteString End) range, long fromRevision)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(fromRevision);
        return new() { Key = range.Key, RangeEnd = range.End, StartRevision = fromRevision };
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private static async ValueTask<T> Publicly<T>(ValueTask<T> call)
    {
        try
        {
            return await call.ConfigureAwait(false);
        }
        catch (ClientCallException error)
        {
            throw error.ToPublic();
        }
    }

    [LoggerMessage(EventId = 100, Level = LogLevel.Warning, Message = "{Problem}")]
    private static partial void LogProblem(ILogger logger, string problem);

    private void Warn(string problem) => LogProblem(_logger, problem);

    private async IAsyncEnumerable<Change> WatchRangeAsync(
        WatchCreateRequest range, [EnumeratorCancellation] CancellationToken cancellation)
    {
        using var watch = new ResumingWatch(Cluster, range, Warn, cancellation)
        {
            History = new(new() { Revision = range.StartRevision - 1 }),
        };
        WatchResponse response;
        while (!(response = await Publicly(watch.NextAsync()).ConfigureAwait(false)).Canceled)
        {
            for (int i = 0; i < response.Events.Count; i++)
            {
                cancellation.ThrowIfCancellationRequested();
                Event change = response.Events[i];
                ChangeKind kind = change.Type == Event.Types.EventType.Put ? ChangeKind.Put : ChangeKind.Delete;
                yield return new(kind, Entry.Of(change.Kv), change.Kv.ModRevision);
            }
        }
        throw new CompactedException(response.CompactRevision,
            $"The watch cannot continue from revision {watch.NextRevision}, because "
            + (response.CancelReason == ResumingWatch.Restored ? ResumingWatch.Restored : "that has been compacted")
            + $". Read the current keys again, or use {nameof(FollowAsync)}.");
    }

    /// <summary>Lists a prefix. Returns the revision, and the check for a watch that continues from it.</summary>
    private async Task<(long Revision, HistoryCheck History)> LoadAsync(
        Bytes prefix, ImmutableSortedDictionary<Bytes, Entry>.Builder entries, bool waits,
        CancellationToken cancellation)
    {
        while (true)
        {
            try
            {
                ResponseHeader? header = null;
                KeyValue? newest = null;
                await foreach (RangeResponse page in ReadPagesAsync(prefix, cancellation).ConfigureAwait(false))
                {
                    header ??= page.Header;
                    foreach (KeyValue pair in page.Kvs)
                    {
                        entries[pair.Key] = Entry.Of(pair);
                        newest = newest?.ModRevision >= pair.ModRevision ? newest : pair;
                    }
                }
                return (header!.Revision, new(header, newest, () => entries.Count));
            }
            catch (EtcdClientException error)
                when (error is CompactedException || (waits && !ResumingWatch.IsFinal(error.StatusCode)))
            {
                Warn($"Cannot list {prefix} yet: {error.Message}");
                entries.Clear();
                await Task.Delay(s_relistDelay, Time, cancellation).ConfigureAwait(false);
            }
        }
    }
}
