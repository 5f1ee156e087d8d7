using System.Buffers;
using System.Text;
using EtcdNet.Configuration;
using EtcdNet.Configuration.Options;
using EtcdNet.Core;
using EtcdNet.Observability;
using EtcdNet.Operations.Diagnostics;
using EtcdNet.Peer.Wire;
using EtcdNet.Protocol.Etcdnetpb;
using Prometheus;

namespace EtcdNet.Hosting.Inspection;

/// <summary>Creates this member's report, for its own overview and for those of its peers. Thread-safe.</summary>
internal sealed class LocalReporter(
    EtcdOptions options, RunningMember member, SettingsReporter settings, CollectorRegistry registry)
{
    // Peers wait two seconds for the whole report.
    private static readonly TimeSpan s_settingsTimeout = TimeSpan.FromMilliseconds(500);

    private readonly RegistryReader _reader = new(registry);

    public async Task<PeerReport> ReportAsync()
    {
        SettingsResponse files =
            await settings.GetAsync(SettingsReporter.AgeMax, s_settingsTimeout).ConfigureAwait(false);
        var metrics = new ArrayBufferWriter<byte>();
        await _reader.ReadAsync(family =>
        {
            if (MetricSet.IsUsed(family.Name) && metrics.WrittenCount + family.Length <= PeerReport.MetricsBytesMax)
                family.WriteTo(metrics);
        }).ConfigureAwait(false);
        bool requiresCertificate = options.ClientTls.RequiresCertificate
            && options.ListenClientUrls.Concat(options.ListenClientHttpUrls).All(static url => url.IsTls);
        return new PeerReport(
            member.Services.Maintenance.LocalStatus(), Encoding.UTF8.GetString(metrics.WrittenSpan), Versions.EtcdNet,
            requiresCertificate)
        {
            SpaceShortage = member.View.DescribeSpaceShortage(),
            Settings = files,
            IsReplica = options.IsReplica && member.Status.IsLearner,
            ServesV2 = options.Member.EnableV2,
            IsAuthEnabled = member.Administration.IsAuthEnabled,
        };
    }
}
