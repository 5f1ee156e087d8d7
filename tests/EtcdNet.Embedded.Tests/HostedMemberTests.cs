using dotnet_etcd;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace EtcdNet.Embedded.Tests;

public abstract class HostedMemberTests
{
    [Fact]
    public async Task A_member_starts_before_the_application_serves_and_stops_after_it()
    {
        using var log = new LogLines();
        WebApplicationBuilder builder = NewBuilder(log);
        Assert.Same(builder, builder.AddEtcdMember(static options => options.Name = "inside"));
        builder.Services.AddHostedService<Worker>();
        await using WebApplication app = builder.Build();
        app.MapHealthChecks("/healthz");
        app.MapGet("/greeting", static async (EtcdMember member) =>
        {
            using var client = new EtcdClient(member.ClientUrl);
            return await client.GetValAsync("greeting");
        });
        await app.StartAsync();
        using (var http = new HttpClient { BaseAddress = new Uri(app.Urls.First()) })
        {
            Assert.Equal("hello", await http.GetStringAsync("/greeting"));
            Assert.Equal("Healthy", await http.GetStringAsync("/healthz"));
            var member = app.Services.GetRequiredService<EtcdMember>();
            Assert.False(member.Completion.IsCompleted);

            await member.DisposeAsync();
            using HttpResponseMessage unhealthy = await http.GetAsync("/healthz");
            Assert.Equal("Unhealthy", await unhealthy.Content.ReadAsStringAsync());
        }
        await app.StopAsync();
        await Remains.AssertNoThreadsAsync();
        Assert.Contains(log.All, static line => line is { Category: "EtcdNet.EtcdMember", Text: "inside: ready to serve client requests" });
    }

    [Fact]
    public async Task The_services_of_the_host_can_use_the_member_until_their_end()
    {
        using var log = new LogLines();
        WebApplicationBuilder builder = NewBuilder(log);
        builder.Services.AddHostedService<Worker>();
        builder.Services.AddEtcdMember();
        builder.Services.AddEtcdMember(static options => options.Name = "once");
        await using WebApplication app = builder.Build();
        await app.StartAsync();
        Assert.Equal("once", app.Services.GetRequiredService<EtcdMember>().Name);
        await app.StopAsync();
        Assert.Contains(log.All, static line => line.Text == "wrote its last word");
        Assert.True(app.Services.GetRequiredService<EtcdMember>().Completion.IsCompletedSuccessfully);
    }

    [Fact]
    public async Task A_member_that_cannot_start_keeps_the_application_from_starting()
    {
        using var log = new LogLines();
        WebApplicationBuilder builder = NewBuilder(log);
        builder.Services.AddEtcdMember(static options => options.Flags["no-such-flag"] = "1");
        await using WebApplication app = builder.Build();
        EtcdMemberException error = await Assert.ThrowsAsync<EtcdMemberException>(() => app.StartAsync());
        Assert.Contains("no-such-flag", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task An_application_that_is_disposed_while_it_starts_takes_the_member_with_it()
    {
        using var log = new LogLines();
        var begun = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        log.Added = line =>
        {
            if (line.Text.Contains("starting an etcd server", StringComparison.Ordinal))
                begun.TrySetResult();
        };
        WebApplicationBuilder builder = NewBuilder(log);
        builder.Services.AddEtcdMember();
        WebApplication app = builder.Build();
        Task start = app.StartAsync();
        await begun.Task;
        await app.DisposeAsync();
        Assert.NotNull(await Record.ExceptionAsync(() => start));
        await Remains.AssertNoThreadsAsync();
    }

    private static WebApplicationBuilder NewBuilder(LogLines log)
    {
        WebApplicationBuilder builder = WebApplication.CreateSlimBuilder();
        builder.WebHost.UseUrls("http://127.0.0.1:0");
        builder.Logging.ClearProviders().AddProvider(log);
        return builder;
    }

    /// <summary>
    /// A service that takes the member in its constructor, which the host calls before it starts any service.
    /// </summary>
    private sealed class Worker(EtcdMember member, ILogger<Worker> log) : IHostedService
    {
        public async Task StartAsync(CancellationToken cancellationToken)
        {
            using var client = new EtcdClient(member.ClientUrl);
            await client.PutAsync("greeting", "hello", cancellationToken: cancellationToken);
        }

        public async Task StopAsync(CancellationToken cancellationToken)
        {
            if (member.Completion.IsCompleted)
                return;
            using var client = new EtcdClient(member.ClientUrl);
            await client.PutAsync("greeting", "bye", cancellationToken: cancellationToken);
            log.Log(LogLevel.Information, default, "wrote its last word", exception: null, static (text, _) => text);
        }
    }
}
