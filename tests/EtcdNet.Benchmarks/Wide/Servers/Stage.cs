using System.Security.Cryptography.X509Certificates;
using EtcdNet.Benchmarks.Rows;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Certificates;

namespace EtcdNet.Benchmarks.Wide.Servers;

/// <summary>
/// Creates rows that share servers. Each method that returns a stage adds a step before the rows, so a row that runs
/// alone prepares only what it needs.
/// </summary>
/// <param name="Kind">The kind of work.</param>
/// <param name="Prefix">The start of the rows' names.</param>
internal sealed record Stage(string Kind, string Prefix)
{
    private static readonly TimeSpan _rowLimit = TimeSpan.FromMinutes(2);

    /// <summary>The cluster size.</summary>
    public int Members { get; init; } = 1;

    /// <summary>Whether clients and peers use mutual TLS.</summary>
    public bool UsesTls { get; init; }

    /// <summary>Returns additional flags for servers without TLS. It may issue keys.</summary>
    public Func<TestCertificates, string[]> Flags { get; init; } = static _ => [];

    private bool UsesToken { get; init; }

    private Func<Bench, Task<Bench>> Steps { get; init; } = Task.FromResult;

    /// <summary>Adds a preparation that runs once, and sets <see cref="Bench.Mark"/>.</summary>
    public Stage After(Func<Bench, Task> prepare)
    {
        string name = Guid.NewGuid().ToString();
        return Then(async bench => bench with { Mark = await bench.Side.SharedAsync(name, () => RunAsync(bench)) });

        async Task<long> RunAsync(Bench bench)
        {
            using var caller = new Caller(bench);
            var before = await caller.CallAsync<RangeResponse>("KV/Range", new RangeRequest { Key = Filler.Prefix });
            await prepare(bench with { Mark = before.Header.Revision });
            return before.Header.Revision;
        }
    }

    /// <summary>Adds keys.</summary>
    public Stage With(params IEnumerable<KeySet> sets) =>
        sets.Aggregate(this, static (stage, keys) => stage.After(bench => bench.FillAsync(keys)));

    /// <summary>Sends the calls to a follower.</summary>
    public Stage AtFollower() => Then(static bench => Task.FromResult(bench with { Url = bench.Urls[1] }));

    /// <summary>Calls as a user: with the user's certificate if the stage has TLS, and otherwise a token.</summary>
    public Stage As(string user) => UsesTls
        ? Then(async bench =>
        {
            (string certificate, string key) = (await SecurityAsync(bench.Side)).Authority.Issue($"user-{user}",
                new CertificateWishes { CommonName = user });
            X509Certificate2 own = await bench.Side.SharedAsync(
                $"certificate {user}", () => Task.FromResult(X509Certificate2.CreateFromPemFile(certificate, key)));
            return bench with
            {
                Tls = new() { ClientCertificates = [own], CertificateChainPolicy = bench.Tls!.CertificateChainPolicy },
            };
        })
        : Then(async bench => bench with
        {
            Token = await bench.Side.SharedAsync($"token {user}", async () =>
            {
                using var caller = new Caller(bench with { Token = null });
                var login = new AuthenticateRequest { Name = user, Password = ClusterSecurity.Password };
                return (await caller.CallAsync<AuthenticateResponse>("Auth/Authenticate", login)).Token;
            }),
        }) with
        { UsesToken = true };

    /// <summary>Returns a row that measures in its own way.</summary>
    public WideRow Row(string name, Func<Bench, Task<Cost>> measure)
    {
        return new WideRow(Kind, $"{Prefix}-{name}", side => RunAsync(side).WaitAsync(_rowLimit)) { Stage = Prefix };

        async Task<Cost> RunAsync(Side side) => await measure(await Steps(await StartAsync(side)));
    }

    /// <summary>Returns a row that calls one method.</summary>
    public WideRow Row(string name, Rpc rpc) => Row(name, rpc.MeasureAsync) with
    {
        MeasureFloorAsync = rpc.IsSmall && Floor.Exists
            ? side => Floor.MeasureAsync(side, rpc, UsesTls, UsesToken)
            : null,
    };

    /// <summary>Returns a row for a method that etcd lacks, beside the nearest calls that it has.</summary>
    public WideRow Row(string name, Rpc rpc, string beside, Rpc instead) => Row(name, rpc) with
    {
        Beside = beside,
        MeasureAsync = Row(name, bench => (bench.Side.Target.IsEtcdNet ? rpc : instead with { Clients = rpc.Clients })
            .MeasureAsync(bench)).MeasureAsync,
    };

    /// <summary>Returns a row whose operation is a sequence of calls.</summary>
    public WideRow Row(string name, Clients clients, Func<Turn, Task> operation, int count = int.MaxValue) =>
        Row(name, bench => Script.MeasureAsync(bench, clients, operation, count));

    private static Task<ClusterSecurity> SecurityAsync(Side side) =>
        side.SharedAsync("security", static () => Task.FromResult(new ClusterSecurity()));

    private Stage Then(Func<Bench, Task<Bench>> step) =>
        this with { Steps = async bench => await step(await Steps(bench)) };

    private async Task<Bench> StartAsync(Side side)
    {
        ClusterSecurity security = await SecurityAsync(side);
        Fleet fleet = await side.SharedAsync("fleet", () => UsesTls
            ? Fleet.StartAsync(side.Target, Members, security)
            // The fleet reads only the cluster's settings from this row.
            : Fleet.StartAsync(side.Target, new UnaryRow(Prefix, Kind, 0, Rpc.One, Calls.Get)
            {
                Bounds = [], Members = Members, Flags = Flags(security.Authority),
            }));
        return new Bench(side, fleet.Urls, fleet.CpuSeconds) { Tls = UsesTls ? security.Root : null };
    }
}
