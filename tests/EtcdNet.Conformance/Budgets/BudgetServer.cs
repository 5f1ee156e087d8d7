using System.Globalization;
using EtcdNet.Benchmarks.Http2;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Processes;
using Google.Protobuf;

namespace EtcdNet.Conformance.Budgets;

/// <summary>
/// A server pinned to one CPU with fsync disabled, so that its threads run in the same order under any machine load.
/// </summary>
public sealed class BudgetServer : IAsyncLifetime
{
    private const string PoolThread = ".NET TP Worker";
    private const int WarmingRequests = 3000;
    private const int ValueBytes = 256;
    private const string AllocatedName = "\netcdnet_gc_allocated_bytes_total ";
    private static readonly ByteString _key = ByteString.CopyFromUtf8("budget");
    private static readonly ByteString _object = ByteString.CopyFrom(new byte[525]);
    private static readonly PutRequest _put = new() { Key = _key, Value = ByteString.CopyFrom(new byte[ValueBytes]) };
    private static readonly RangeRequest _range = new() { Key = _key };
    private static readonly TxnRequest _txn = new()
    {
        Compare = { new Compare { Key = _key, Result = Compare.Types.CompareResult.Greater, Version = 0 } },
        Success = { new RequestOp { RequestPut = _put } },
        Failure = { new RequestOp { RequestRange = _range } },
    };

    private ServerProcess? _server;

    private ServerProcess Server => _server ?? throw new InvalidOperationException("the server is not started yet");

    /// <inheritdoc/>
    public async ValueTask InitializeAsync()
    {
        ServerTarget.RequireNative(); // A Debug build allocates more.
        ServerPlace place = ServerPlace.OnLoopback("default").OnOneProcessor();
        _server = ServerProcess.Create(ServerTarget.EtcdNet, place, null, "--unsafe-no-fsync");
        await _server.StartAsync();
        foreach (string method in (string[])["Put", "Txn", "Range"])
            await SendAsync(method, WarmingRequests);
        // The first metrics request allocates more than later ones.
        await AllocatedAsync();
    }

    /// <inheritdoc/>
    public ValueTask DisposeAsync() => _server?.DisposeAsync() ?? ValueTask.CompletedTask;

    /// <summary>Sends requests sequentially from one client.</summary>
    public Task SendAsync(string method, int requests) =>
        new UnaryLoad(Server.ClientUrl, $"/etcdserverpb.KV/{method}", connections: 1, streams: 1).RunAsync(requests, _ => method switch { "Put" => _put, "Txn" => _txn, _ => _range });

    /// <summary>Sends updates like those of Kubernetes, and waits for their events with prev_kv.</summary>
    public async Task UpdateAsync(int requests)
    {
        var key = ByteString.CopyFromUtf8("/registry/leases/default/00000000-object");
        var update = new TxnRequest
        {
            Compare = { new Compare { Key = key, Result = Compare.Types.CompareResult.Greater, Version = -1 } },
            Success = { new RequestOp { RequestPut = new() { Key = key, Value = _object } } },
            Failure = { new RequestOp { RequestRange = new() { Key = key } } },
        };
        await using DuplexLoad watch =
            await DuplexLoad.OpenAsync(Server.ClientUrl, WatchAnswers.Path, 1, 1, WatchAnswers.Read);
        await watch.AskAsync(1, _ => new WatchRequest { CreateRequest = new() { Key = key, PrevKv = true } }, 1);
        await new UnaryLoad(Server.ClientUrl, "/etcdserverpb.KV/Txn", connections: 1, streams: 1)
            .RunAsync(requests, _ => update);
        await watch.UntilEventsAsync(requests);
    }

    /// <summary>Returns the bytes that the server has allocated on the managed heap since startup.</summary>
    public async Task<double> AllocatedAsync()
    {
        using var http = new HttpClient();
        string text = await http.GetStringAsync(new Uri(Server.ClientUrl, "metrics"));
        int at = text.IndexOf(AllocatedName, StringComparison.Ordinal) + AllocatedName.Length;
        return double.Parse(text[at..text.IndexOf('\n', at)], CultureInfo.InvariantCulture);
    }

    /// <summary>
    /// Counts the context switches of each server thread during <see cref="SendAsync"/>, excluding thread pool threads.
    /// </summary>
    public async Task<ThreadSwitches[]> SwitchesAsync(string method, int requests)
    {
        Dictionary<string, ThreadSwitches> before = ThreadSwitches.Of(Server.Id);
        await SendAsync(method, requests);
        return [.. ThreadSwitches.Of(Server.Id).Select(thread => thread.Value.Since(before.GetValueOrDefault(thread.Key))).Where(static thread => thread.Name != PoolThread)];
    }
}
