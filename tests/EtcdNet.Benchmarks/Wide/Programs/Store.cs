using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Benchmarks.Wide.Programs;

/// <summary>The input of a command row, and how often the row runs its command.</summary>
internal sealed record Input(string Name, int Keys, int ValueBytes, int Repeats);

/// <summary>A member that holds the keys of an input, with the commands of its side. Not thread-safe.</summary>
internal sealed class Store(Side side, Input input, ServerProcess server) : IAsyncDisposable
{
    /// <summary>The resource whose keys no row changes.</summary>
    public const string Pods = "pods";

    /// <summary>The default of <c>--max-txn-ops</c>.</summary>
    public const int TxnKeys = 128;

    private static readonly TimeSpan s_limit = TimeSpan.FromMinutes(5);

    public Side Side => side;

    public Input Input => input;

    public ServerProcess Server => server;

    public EtcdClient Client { get; } = new(server.ClientUrl);

    public TempDirectory Files { get; } = new();

    public int Keys { get; } = side.Scaled(input.Keys);

    public IEnumerable<int> Numbers => Enumerable.Range(0, Keys);

    /// <summary>The number of keys that one transaction can write.</summary>
    public int KeysPerTxn => Math.Min(TxnKeys, 1_000_000 / input.ValueBytes);

    /// <summary>A revision or a lease that a row's preparation has noted for its command.</summary>
    public long Noted { get; set; }

    public static string Prefix(string resource) => Dataset.Prefix(resource).ToStringUtf8();

    /// <summary>Starts a member, and writes the keys of <see cref="Pods"/>.</summary>
    public static async Task<Store> StartAsync(Side side, Input input, params string[] flags)
    {
        var store = new Store(side, input, await ServerProcess.StartAsync(side.Target, null, flags));
        try
        {
            await store.PutAsync(Pods, store.Numbers);
            return store;
        }
        catch
        {
            await store.DisposeAsync();
            throw;
        }
    }

    /// <summary>Runs a program, which must succeed, and returns its output.</summary>
    public static async Task<string> RunAsync(
        string program, string[] arguments, string? input = null,
        IReadOnlyDictionary<string, string>? environment = null) =>
        await Command.RunAsync(program, arguments, input, environment, s_limit) switch
        {
            { ExitCode: 0 } result => result.Output,
            var failed => throw new InvalidOperationException($"{program} {arguments[0]} failed: {failed.Error}"),
        };

    public string Key(string resource, int number) => side.Data.Key(resource, number).ToStringUtf8();

    public string Value(int number) => side.Data.Value(number, input.ValueBytes).ToStringUtf8();

    /// <summary>Writes keys in transactions. With a shift, they get the values of other numbers.</summary>
    public Task PutAsync(
        string resource, IEnumerable<int> numbers, int shift = 0, long lease = 0) => Parallel.ForEachAsync(
        numbers.Chunk(KeysPerTxn),
        new ParallelOptions { MaxDegreeOfParallelism = 8 },
        async (chunk, cancellation) =>
        {
            IEnumerable<RequestOp> puts = chunk.Select(number => new RequestOp
            {
                RequestPut = new()
                {
                    Key = side.Data.Key(resource, number), Value = side.Data.Value(number + shift, input.ValueBytes),
                    Lease = lease,
                },
            });
            _ = (await Client.TxnAsync(new() { Success = { puts } }, cancellation)).Answer;
        });

    /// <summary>Deletes the keys of a resource, and returns their number.</summary>
    public async Task<long> DeleteAsync(string resource) => (await Client.DeleteAsync(
        new() { Key = Dataset.Prefix(resource), RangeEnd = Dataset.PrefixEnd(resource) })).Answer.Deleted;

    /// <summary>Returns whether a member has this number of keys of a resource, and the first one's value.</summary>
    public async Task<bool> HasAsync(ServerProcess member, string resource, int keys)
    {
        using var client = new EtcdClient(member.ClientUrl);
        var all = new RangeRequest
        {
            Key = Dataset.Prefix(resource), RangeEnd = Dataset.PrefixEnd(resource), CountOnly = true,
        };
        return (await client.RangeAsync(all)).Answer.Count == keys
            && (await client.RangeAsync(Key(resource, 0))).Answer.Kvs is [var first]
            && first.Value.ToStringUtf8() == Value(0);
    }

    /// <summary>Runs etcdnet or etcdctl against the member.</summary>
    public Task<string> CallAsync(params string[] arguments) => FeedAsync(null, arguments);

    /// <summary>Runs etcdnet or etcdctl against the member, with this standard input.</summary>
    public Task<string> FeedAsync(string? text, params string[] arguments) =>
        RunAsync(Tool("etcdctl"), [.. arguments, "--endpoints", server.Endpoint, "--command-timeout=5m"], text);

    /// <summary>Runs etcdnet or etcdutl.</summary>
    public Task<string> OfflineAsync(params string[] arguments) => RunAsync(Tool("etcdutl"), arguments);

    /// <summary>Watches from the first revision until this number of events has been printed.</summary>
    public Task<string> WatchAsync(int events, params string[] range) =>
        // An event has three lines: its type, its key and its value.
        ReadLinesAsync(3 * events, ["watch", .. range, "--rev=1"]);

    /// <summary>Runs etcdnet or etcdctl against the member, and kills it after this number of lines.</summary>
    public async Task<string> ReadLinesAsync(int count, params string[] arguments)
    {
        await using var command = Command.Start(Tool("etcdctl"), [.. arguments, "--endpoints", server.Endpoint]);
        string[] lines = new string[count];
        for (int i = 0; i < lines.Length; i++)
            lines[i] = await command.ReadLineAsync(s_limit);
        return string.Join('\n', lines);
    }

    public async ValueTask DisposeAsync()
    {
        Client.Dispose();
        await server.DisposeAsync();
        Files.Dispose();
    }

    private string Tool(string name) => side.Target.IsEtcdNet ? side.Target.Binary : side.Target.Tool(name);
}
