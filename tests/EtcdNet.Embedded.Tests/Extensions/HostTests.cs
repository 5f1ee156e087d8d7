using System.Runtime.CompilerServices;
using EtcdNet.Client;
using EtcdNet.Testing.Processes;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace EtcdNet.Embedded.Tests.Extensions;

/// <summary>The base of tests that run .NET hosts against one member, which they can kill and restart.</summary>
public abstract class HostTests : IAsyncLifetime
{
    private readonly List<IHost> _hosts = [];
    private EtcdCluster _cluster = null!;

    protected EtcdClient Etcd { get; private set; } = null!;

    private protected LogLines Log { get; } = new();

    public async ValueTask InitializeAsync() => Etcd = (_cluster = await EtcdCluster.StartAsync(1)).CreateClient();

    public async ValueTask DisposeAsync()
    {
        foreach (IHost host in _hosts)
        {
            await host.StopAsync();
            host.Dispose();
        }
        Etcd.Dispose();
        await _cluster.DisposeAsync();
        GC.SuppressFinalize(this);
    }

    protected static Task UntilAsync(
        Func<bool> condition, [CallerArgumentExpression(nameof(condition))] string awaited = "") =>
        UntilAsync(() => Task.FromResult(condition()), awaited);

    protected static Task UntilAsync(
        Func<Task<bool>> condition, [CallerArgumentExpression(nameof(condition))] string awaited = "") =>
        Deadline.UntilAsync(condition, TimeSpan.FromSeconds(60), awaited);

    protected Task KillAsync() => _cluster.KillAsync("m1");

    protected Task RestartAsync() => _cluster.RestartAsync("m1");

    protected bool HasLogged(string text) => Log.All.Any(line => line.Text.Contains(text, StringComparison.Ordinal));

    /// <summary>
    /// Returns options for the member. Only calls that are meant to fail should have a short timeout.
    /// </summary>
    protected EtcdClientOptions Options(bool failsFast = false) => new()
    {
        Endpoints = [.. _cluster.ClientUrls], RequestTimeout = TimeSpan.FromSeconds(failsFast ? 0.5 : 10),
    };

    protected async Task<IHost> StartHostAsync(Action<HostApplicationBuilder> configure, bool failsFast = false)
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(new());
        builder.ConfigureContainer(
            new DefaultServiceProviderFactory(new() { ValidateOnBuild = true, ValidateScopes = true }));
        builder.Logging.AddProvider(Log);
        EtcdClientOptions given = Options(failsFast);
        builder.Services.AddEtcdClient(
            options => (options.Endpoints, options.RequestTimeout) = (given.Endpoints, given.RequestTimeout));
        configure(builder);
        IHost host = builder.Build();
        _hosts.Add(host);
        await host.StartAsync();
        return host;
    }
}
