using System.Collections.Concurrent;
using EtcdNet.Client;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;

namespace EtcdNet.Embedded.Tests.Extensions;

public sealed class ConfigurationTests : HostTests
{
    [Fact]
    public async Task Options_follow_the_keys_through_a_bad_value_and_an_outage()
    {
        await Etcd.PutAsync("shop/Db/Host", "a");
        await Etcd.PutAsync("shopping/Db/Port", "1");
        IHost host = await StartHostAsync(builder =>
        {
            builder.Configuration.AddEtcd("shop", Options(), logger: Log.CreateLogger("configuration"));
            builder.Services.Configure<Db>(builder.Configuration.GetSection("Db"));
        });
        var configuration = host.Services.GetRequiredService<IConfiguration>();
        var monitor = host.Services.GetRequiredService<IOptionsMonitor<Db>>();
        var seen = new ConcurrentQueue<Db>();
        using IDisposable? listener = monitor.OnChange(seen.Enqueue);
        Assert.Equal(new Db { Host = "a" }, monitor.CurrentValue);
        Assert.DoesNotContain(configuration.AsEnumerable(), static setting => setting.Value == "1");

        await Etcd.TransactAsync(new() { Success = { Txn.Put("shop/Db/Host", "b"), Txn.Put("shop/db/port", "2") } });
        await UntilAsync(() => !seen.IsEmpty);
        await Etcd.PutAsync("shop/db/port", "no number");
        await UntilAsync(() => HasLogged("the application rejected the configuration shop/"));
        await Etcd.DeleteAsync("shop/db/port");
        await UntilAsync(() => seen.Count == 2);

        await KillAsync();
        ((IConfigurationRoot)configuration).Reload();
        Assert.Equal("b", configuration["Db:Host"]);
        await RestartAsync();
        await Etcd.GetAsync("shop/Db/Host");
        await Etcd.PutAsync("shop/Db/Host", "c");
        await UntilAsync(() => seen.Last().Host == "c");
        Assert.Equal([new() { Host = "b", Port = 2 }, new() { Host = "b" }, new Db { Host = "c" }], seen.Distinct());
    }

    [Fact]
    public async Task An_outage_at_startup_is_an_error_unless_the_keys_are_optional()
    {
        await Etcd.PutAsync("shop/Host", "a");
        await KillAsync();
        using var client = new EtcdClient(Options(failsFast: true));
        var error = Assert.Throws<InvalidOperationException>(
            () => new ConfigurationBuilder().AddEtcd("shop/", client).Build());
        Assert.Contains("cannot read the configuration shop/ from etcd", error.Message, StringComparison.Ordinal);
        Assert.Contains(new Uri(Options().Endpoints[0]).Authority, error.Message, StringComparison.Ordinal);

        using var configuration = new ConfigurationManager();
        using var errors = new StringWriter();
        TextWriter console = Console.Error;
        Console.SetError(errors);
        try
        {
            configuration.AddEtcd("shop/", client, optional: true);
        }
        finally
        {
            Console.SetError(console);
        }
        Assert.StartsWith("etcd: cannot read shop/", errors.ToString(), StringComparison.Ordinal);
        Assert.Null(configuration["Host"]);
        await RestartAsync();
        await UntilAsync(() => configuration["Host"] == "a");
    }

    private sealed record Db
    {
        public string? Host { get; set; }

        public int Port { get; set; }
    }
}
