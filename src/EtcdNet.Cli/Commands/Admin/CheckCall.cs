using System.Diagnostics;
using EtcdNet.Cli.Checks;
using EtcdNet.Cli.Client;
using EtcdNet.Client;
using EtcdNet.Configuration;
using EtcdNet.Protocol.Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;

namespace EtcdNet.Cli.Commands.Admin;

/// <summary>The steps before, during and after the load that both <c>check</c> commands share.</summary>
internal sealed class CheckCall : IDisposable
{
    // A slow put is a result, and deleting or defragmenting millions of keys takes longer than an ordinary request.
    private static readonly TimeSpan s_requestTimeoutMin = TimeSpan.FromMinutes(5);
    private static readonly TimeSpan s_progressInterval = TimeSpan.FromMilliseconds(200);

    private readonly AdminCall _call;
    private readonly ClusterClient _client;
    private readonly ByteString _prefix;

    public CheckCall(AdminCall call)
    {
        _call = call;
        _prefix = ByteString.CopyFromUtf8(call.Flags.Text("prefix"));
        if (_prefix.IsEmpty)
            call.Call.Safeguard("--prefix is empty, so the check would delete the keys of other clients");
        _client = call.Client.Fork(
            requestTimeout: call.Options.RequestTimeout > s_requestTimeoutMin ? null : s_requestTimeoutMin);
        _client.WaitForMembers = call.Call.Dialect.WaitsForMembers ? Patience : TimeSpan.Zero;
    }

    /// <summary>How long a check that has started waits for an unavailable member.</summary>
    public static TimeSpan Patience { get; } = TimeSpan.FromSeconds(30);

    private ByteString FirstKey => _prefix.IsEmpty ? ByteString.CopyFrom(0) : _prefix;

    /// <summary>Checks that the prefix is unused, because its keys will be deleted, and connects the clients.</summary>
    public async Task<PutLoad> PrepareAsync(int clients, int keyBytes, int valueBytes)
    {
        var request = new RangeRequest { Key = FirstKey, RangeEnd = RangePages.EndOf(_prefix.Span), Limit = 1 };
        if ((await _call.Client.ReadAsync(EtcdMethods.Range, request).ConfigureAwait(false)).Kvs.Count > 0)
            throw PrefixInUse();
        var load = new PutLoad(_client, clients, Describe)
        {
            Prefix = _prefix,
            KeyBytes = keyBytes,
            ValueBytes = valueBytes,
        };
        try
        {
            await load.ConnectAsync().ConfigureAwait(false);
            return load;
        }
        catch
        {
            load.Dispose();
            throw;
        }
    }

    /// <summary>Waits for the load and shows its progress.</summary>
    public async Task ShowProgressAsync(Task load, long total, Func<long> done)
    {
        TextWriter output = _call.Call.Dialect.HasPlainOutput || _call.Call.Terminal.OutputStream.IsTerminal
            ? _call.Call.Terminal.Output
            : TextWriter.Null;
        var clock = Stopwatch.StartNew();
        for (long shown = -1; !load.IsCompleted;)
        {
            if (done() is var now && now != shown)
                await output.WriteAsync(Line(shown = now)).ConfigureAwait(false);
            await load.WaitAsync(s_progressInterval).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
        string taken = GoValue.FormatDuration(TimeSpan.FromSeconds(Math.Round(clock.Elapsed.TotalSeconds)));
        await output.WriteLineAsync($"{Line(done())} {taken}").ConfigureAwait(false);
        await load.ConfigureAwait(false);

        string Line(long count) =>
            $"\r {Math.Min(count, total)} / {total} {Math.Min(100.0 * count / total, 100),7:F2}%";
    }

    /// <summary>Deletes the keys of the load, and returns the revision after that.</summary>
    public async Task<long> DeleteKeysAsync()
    {
        // The load may have used up a rate limit. The request is safe to repeat.
        _client.WaitForLimits = ClusterClient.BulkWait;
        var request = new DeleteRangeRequest { Key = FirstKey, RangeEnd = RangePages.EndOf(_prefix.Span) };
        return (await _client.ReadAsync(EtcdMethods.DeleteRange, request).ConfigureAwait(false)).Header.Revision;
    }

    /// <summary>Compacts and defragments as the flags say. Without a revision, the compaction is skipped.</summary>
    public async Task ReclaimAsync(long? revision)
    {
        if (revision is not null && _call.Flags.Bool("auto-compact"))
        {
            _call.PrintLine($"Compacting with revision {revision}");
            var request = new CompactionRequest { Revision = revision.Value, Physical = true };
            await _client.WriteAsync(EtcdMethods.Compact, request).ConfigureAwait(false);
            _call.PrintLine($"Compacted with revision {revision}");
        }
        if (!_call.Flags.Bool("auto-defrag"))
            return;
        foreach ((string name, EtcdUrl url) in _call.NamedEndpoints())
        {
            _call.PrintLine($"Defragmenting {JsonText.Quote(name)}");
            using ClusterClient member = _client.Fork(url);
            await member.ReadAsync(EtcdMethods.Defragment, new()).ConfigureAwait(false);
            _call.PrintLine($"Defragmented {JsonText.Quote(name)}");
        }
    }

    /// <summary>Returns the text of a failed call for a line of the report.</summary>
    public string Describe(RpcException error) => _call.Call.Dialect.Summarize(error);

    public void Dispose() => _client.Dispose();

    private Exception PrefixInUse()
    {
        string prefix = _call.Flags.Text("prefix"), problem = $"prefix {JsonText.Quote(prefix)} has keys";
        string quote = _call.Call.Name == "check perf" ? "'" : "";
        return _call.Call.Failure($"{problem}, which the check would delete. Choose another --prefix",
            $"{problem}. Delete with {quote}etcdctl del --prefix {prefix}{quote} first", ExitException.InvalidInput);
    }
}
