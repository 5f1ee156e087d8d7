using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Faults;

/// <summary>The Go client, as one etcdctl that keeps watching and a new one for each call.</summary>
internal sealed class SteadyEtcdCtl : SteadyClient
{
    private readonly string _program = ServerTarget.Oracle.Tool("etcdctl");
    private readonly string[] _flags;
    private readonly bool _isEtcd;
    private Command _watch;

    public SteadyEtcdCtl(ClientAccess access, bool isEtcd)
        : base("etcdctl")
    {
        _flags = ["--endpoints", string.Join(',', access.Endpoints), "--dial-timeout=60s", "--command-timeout=60s"];
        if (access.Password is not null)
            _flags = [.. _flags, $"--user=root:{access.Password}"];
        _isEtcd = isEtcd;
        _watch = StartWatch();
    }

    public override Task WatchingAsync() => Deadline.UntilAsync(
        async () =>
        {
            if (_watch.HasExited)
            {
                // An etcd member can reject a token that another member has just issued. EtcdNet must accept it.
                string error = (await _watch.FinishAsync(RoundLimit)).Error;
                Assert.True(_isEtcd && error.Contains("invalid auth token", StringComparison.Ordinal), error);
                await _watch.DisposeAsync();
                _watch = StartWatch();
            }
            await Command.RunAsync(_program, [.. _flags, "put", "idle-probe", "v"], limit: RoundLimit);
            return _watch.TakeLines().Count > 0;
        },
        RoundLimit);

    public override async Task<IEnumerable<string>> CallAsync()
    {
        string[][] calls = [["put", "etcdctl", "v"], ["get", "etcdctl"]];
        CommandResult[] results = await Task.WhenAll(
            calls.Select(call => Command.RunAsync(_program, [.. _flags, .. call], limit: RoundLimit)));
        return calls.Where((_, i) => results[i].ExitCode != 0).Select(static call => call[0]);
    }

    /// <summary>Each call has its own process and connection, and only a deadline can end it.</summary>
    public override async Task<int> AbandonAsync(IReadOnlyList<TimeSpan> waits)
    {
        int abandoned = 0;
        foreach (TimeSpan wait in waits.Distinct())
        {
            string[] put = [.. _flags, $"--command-timeout={(long)wait.TotalMicroseconds}us", "put", "etcdctl", "v"];
            abandoned += (await Command.RunAsync(_program, put, limit: RoundLimit)).ExitCode == 0 ? 0 : 1;
        }
        return abandoned;
    }

    public override async Task<IEnumerable<string>> WatchAsync()
    {
        try
        {
            while (await _watch.ReadLineAsync(EventLimit) != "idle")
                continue;
            return [];
        }
        catch (Exception error) when (error is TimeoutException or InvalidOperationException)
        {
            return ["watch"];
        }
    }

    public override ValueTask DisposeAsync() => _watch.DisposeAsync();

    private Command StartWatch() => Command.Start(_program, [.. _flags, "watch", "--prefix", "idle"]);
}
