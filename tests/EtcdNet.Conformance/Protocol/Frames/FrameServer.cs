using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using EtcdNet.Conformance.Protocol.Frames.Steps;
using EtcdNet.Conformance.Protocol.Frames.Wire;
using EtcdNet.Conformance.Tls;
using EtcdNet.Testing.Certificates;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Processes;
using Google.Protobuf;

namespace EtcdNet.Conformance.Protocol.Frames;

/// <summary>
/// One server program, which runs with and without a stream limit. Each process has a cleartext and a TLS port.
/// </summary>
internal sealed class FrameServer(string name, ServerTarget target, TestCertificates authority) : IAsyncDisposable
{
    private readonly List<(SecureServer Server, EtcdClient Client)> _processes = [];
    private int _connections;

    public string Name => name;

    public async Task StartAsync()
    {
        foreach (string[] limit in new string[][] { [], ["--max-concurrent-streams=100"] })
        {
            SecureServer server = await SecureServer.StartAsync(target, authority, ["--unsafe-no-fsync", .. limit]);
            _processes.Add((server, new EtcdClient(server.Process.ClientUrl)));
        }
    }

    /// <summary>Sends a sequence on a new connection, and returns an outcome for each step that it reached.</summary>
    public async Task<Outcome[]> RunAsync(Sequence sequence, bool traces = false)
    {
        (SecureServer server, EtcdClient client) = _processes[sequence.IsLimited ? 1 : 0];
        if (!server.Process.IsRunning)
            Assert.Fail($"{name} exited before seed {sequence.Seed}:\n{server.Process.Log}");
        using var connection = new FrameConnection();
        if (sequence.Port == Ports.Tls)
            await connection.ConnectAsync(new Uri(server.Url).Port, TlsOptions());
        else
            await connection.ConnectAsync(server.Process.ClientUrl.Port, null);
        ByteString key = ByteString.CopyFromUtf8($"watched/{Interlocked.Increment(ref _connections):d8}");
        var caller = new Caller(connection, sequence.Port, client, key);
        if (await LossOfAsync(caller.OpenWatchAsync) is { } failure)
            Assert.Fail($"{name} could not open the watch of seed {sequence.Seed}: {failure}");

        List<Outcome> outcomes = [];
        foreach (PlannedStep step in sequence.Steps)
        {
            connection.Trace = traces ? [] : null;
            caller.BeginStep(step.Seed);
            string? loss = await LossOfAsync(() => step.Step.RunAsync(caller)) ?? await LossOfAsync(caller.CheckAsync);
            // grpc-go's windows grow with the measured latency until a put needs no wait. That limit is the reference,
            // because its count on a new connection depends on timing.
            int stalls = !target.IsEtcdNet && sequence.Port == Ports.Cleartext ? 0 : caller.Stalls;
            outcomes.Add(new Outcome(caller.Results, stalls, loss, connection.Trace ?? []));
            if (loss is not null)
                break;
        }

        return [.. outcomes];
    }

    public async ValueTask DisposeAsync()
    {
        foreach ((SecureServer server, EtcdClient client) in _processes)
        {
            client.Dispose();
            await server.DisposeAsync();
        }
    }

    private static async Task<string?> LossOfAsync(Func<Task> action)
    {
        try
        {
            await action();
            return null;
        }
        catch (SequenceEndedException ended)
        {
            return ended.Message;
        }
    }

    private SslClientAuthenticationOptions TlsOptions() => new()
    {
        TargetHost = "127.0.0.1",
        ApplicationProtocols = [SslApplicationProtocol.Http2],
        CertificateChainPolicy = new X509ChainPolicy
        {
            TrustMode = X509ChainTrustMode.CustomRootTrust,
            CustomTrustStore = { authority.Certificate },
            RevocationMode = X509RevocationMode.NoCheck,
        },
    };
}
