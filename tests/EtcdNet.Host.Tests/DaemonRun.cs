using System.Collections.Concurrent;
using EtcdNet.Core;
using EtcdNet.Hosting;
using EtcdNet.Observability;
using EtcdNet.Platform;
using EtcdNet.Testing;
using Serilog.Events;

namespace EtcdNet.Host.Tests;

/// <summary>A member in this process, which records what it would tell systemd.</summary>
internal sealed class DaemonRun : IMemberHost, IAsyncDisposable
{
    private readonly StringWriter _lines = new();
    private readonly ServerLog _log;
    private readonly Task<int> _exitCode;

    public DaemonRun(string[] flags)
    {
        _log = ServerLog.ToWriter(_lines, LogEventLevel.Fatal);
        var daemon = new Daemon(Starter.Run(flags).Options, _log) { Time = Clock };
        _exitCode = Task.Run(() => daemon.RunAsync(this));
    }

    public ManualTimeProvider Clock { get; } = new();

    public CancellationTokenSource Stop { get; } = new();

    public ConcurrentQueue<string> States { get; } = new();

    public TaskCompletionSource<RunningMember> Member { get; } =
        new(TaskCreationOptions.RunContinuationsAsynchronously);

    public CancellationToken Token => Stop.Token;

    public string? Received => "stop";

    public bool OutlivesMember => true;

    public void Notify(string state) => States.Enqueue(state);

    public void Serving(RunningMember member) => Member.TrySetResult(member);

    public Task UntilReadyAsync() => Deadline.UntilAsync(() => States.Contains(ServiceStates.Ready));

    public async ValueTask DisposeAsync()
    {
        await Stop.CancelAsync();
        Assert.True(await _exitCode.WaitAsync(Deadline.Limit) == 0, _lines.ToString());
        _log.Dispose();
        await _lines.DisposeAsync();
    }
}
