using EtcdNet.Configuration;
using EtcdNet.Configuration.Options;
using EtcdNet.Core.Logging;
using Serilog;

namespace EtcdNet.Hosting;

/// <summary>Writes the log lines with which etcd reports its startup and shutdown.</summary>
internal sealed class LifecycleLog(EtcdOptions options, ILogger log)
{
    private bool _isStopping;

    /// <summary>The logger of all phases.</summary>
    public ILogger Logger => log;

    /// <summary>Returns a logger whose lines identify this member in a log shared by several members.</summary>
    public ILogger Identified() => log.With(
        ("name", options.Name), ("data-dir", options.DataDir),
        ("advertise-peer-urls", Texts(options.InitialAdvertisePeerUrls)),
        ("advertise-client-urls", Texts(options.AdvertiseClientUrls)));

    public void Starting()
    {
        log.With([
            ("etcd-version", Versions.Etcd), ("etcdnet-version", Versions.EtcdNet), .. EffectiveSettings.Of(options),
        ]).Information("starting an etcd server");
        if (!options.SetsPeerLocalAddress)
            return;
        ILogger line = log.With(("advertise-peer-urls", Texts(options.InitialAdvertisePeerUrls)));
        if (options.PeerLocalAddress is { } local)
            line.With(("local-addr", local.ToString())).Information("setting member local address");
        else
            line.Warning("unable to set a member local address due to lack of suitable local addresses");
    }

    public void ServingPeers()
    {
        foreach (EtcdUrl url in options.ListenPeerUrls)
            log.With(("address", url.Text)).Information("serving peer traffic");
    }

    public void Ready()
    {
        // Scripts and Testcontainers modules wait for one of these lines of etcd.
        Identified().Information("now serving peer/client/metrics");
        log.Information("ready to serve client requests");
        log.With(("service", ""), ("status", "SERVING")).Information("grpc service status changed");
        foreach (EtcdUrl url in options.ListenClientUrls)
        {
            log.ForContext("address", url.Text).Information(url.IsTls
                ? "serving client traffic securely"
                : "serving client traffic insecurely; this is strongly discouraged!");
        }
    }

    /// <summary>Logs the shutdown once, at whatever stage of startup it occurs.</summary>
    public void Stopping(IMemberHost owner)
    {
        if (_isStopping)
            return;
        _isStopping = true;
        log.With(("signal", owner.Received)).Information("received signal; shutting down");
        Identified().Information("closing etcd server");
    }

    private static string[] Texts(IEnumerable<EtcdUrl> urls) => [.. urls.Select(static url => url.Text)];
}
