using EtcdNet.Configuration;
using EtcdNet.Configuration.Options;
using EtcdNet.Core;
using EtcdNet.Core.Logging;
using EtcdNet.Core.Metrics;
using EtcdNet.Platform;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Tls;
using Prometheus;
using Serilog;

namespace EtcdNet.Hosting.Inspection;

/// <summary>
/// Reports a member's settings and files to doctor, to its peers and in a metric. It reads the files only when asked,
/// one check at a time, and nothing that it finds affects the member. Thread-safe.
/// </summary>
internal sealed class SettingsReporter : IDisposable
{
    /// <summary>How old a report may be for scrapes and peers, which ask regularly.</summary>
    public static readonly TimeSpan AgeMax = TimeSpan.FromSeconds(30);

    private readonly NextStart _nextStart;
    private readonly SharedSettings _shared;
    private readonly ConfigurationSource? _source;
    private readonly MemberTls _tls;
    private readonly Gauge _restartable;
    private readonly TimeProvider _time;
    private readonly ILogger _log;
    private readonly Lock _gate = new();
    private Task<SettingsResponse>? _check;
    private long _began;
    private string _logged = "";

    /// <param name="options">The settings in use, with the token keys that are reloaded.</param>
    /// <param name="source">Their source; null for an embedded member.</param>
    /// <param name="tls">The TLS files in use.</param>
    /// <param name="member">The member.</param>
    /// <param name="registry">Receives the metric.</param>
    /// <param name="log">The log of the process.</param>
    public SettingsReporter(
        EtcdOptions options, ConfigurationSource? source, MemberTls tls, RunningMember member,
        CollectorRegistry registry, ILogger log)
    {
        (_source, _tls, _time, _log) = (source, tls, TimeProvider.System, log.ForContext<SettingsReporter>());
        _nextStart = new NextStart(options, source, member);
        _shared = new SharedSettings(options, tls, new TrustRecord(options.DataDir, _log), member);
        _restartable = registry.Factory().CreateGauge(
            "etcdnet_server_restartable", "1 if the member would start again from the files that are on its disk.");
        // The member has just started from these files.
        _restartable.Set(1);
        _began = _time.GetTimestamp();
        registry.AddBeforeCollectCallback(Refresh);
        tls.Callers.Export(registry);
        tls.OnTrustChanged(RecordTrust);
        if (tls.Files.Count > 0)
            RecordTrust();
    }

    /// <summary>The member's arguments without secrets. Those of an embedding application are not shown.</summary>
    public IEnumerable<string> Arguments => _source?.RedactedArguments ?? [];

    /// <summary>Returns a report, which is shared: do not modify it.</summary>
    /// <param name="ageMax">The age from which the files are read again.</param>
    /// <param name="timeout">How long a check may take before the report says that it is unfinished.</param>
    public async Task<SettingsResponse> GetAsync(TimeSpan ageMax, TimeSpan timeout)
    {
        Task<SettingsResponse> check = Current(ageMax);
        // Callers do not wait again for a check that hangs on a disk.
        TimeSpan left = timeout - _time.GetElapsedTime(Volatile.Read(ref _began));
        if (left > TimeSpan.Zero)
            await ((Task)check.WaitAsync(left, _time)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return check.IsCompleted ? await check.ConfigureAwait(false) : NewReport("it is still reading its files");
    }

    /// <inheritdoc/>
    public void Dispose() => _tls.OnTrustChanged(null);

    // A scrape never waits for a check. The result is unknown while one hangs.
    private void Refresh()
    {
        lock (_gate)
        {
            if (_time.GetElapsedTime(_began) < AgeMax)
                return;
            if (_check is { IsCompleted: false })
                _restartable.Unpublish();
            _ = Current(AgeMax);
        }
    }

    private Task<SettingsResponse> Current(TimeSpan ageMax)
    {
        lock (_gate)
        {
            if (_check is null || (_check.IsCompleted && _time.GetElapsedTime(_began) >= ageMax))
            {
                Volatile.Write(ref _began, _time.GetTimestamp());
                _check = Task.Run(Check);
            }
            return _check;
        }
    }

    private SettingsResponse NewReport(string uncheckedReason) => new()
    {
        ConfigFile = _source?.File ?? "",
        UsesVariables = _source?.UsesVariables ?? false,
        SystemdUnit = SystemdService.Unit(),
        TrustRecord = _shared.RecordPath,
        Unchecked = uncheckedReason,
        ClientCertificates = { _tls.Callers.Describe() },
    };

    private SettingsResponse Check()
    {
        SettingsResponse report = NewReport("");
        try
        {
            report.Shared.Add(_shared.Describe());
            _nextStart.Check(report);
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            report.Unchecked = error.Message;
        }
        string errors = string.Join("; ", report.StartErrors);
        if (errors.Length == 0 && report.Unchecked.Length > 0)
            _restartable.Unpublish();
        else
            _restartable.Set(errors.Length == 0 ? 1 : 0);
        if (errors.Length > 0 && errors != _logged)
            _log.With(("error", errors)).Warning("this member would not start again; correct its files first");
        _logged = errors;
        return report;
    }

    // A handshake reloads the files, and must not wait for the disk. The next report shows a failure.
    private void RecordTrust() => _ = Task.Run(() =>
    {
        try
        {
            _shared.DescribeTrust();
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            _log.With(("error", error.Message)).Warning("cannot record revocations and CAs");
        }
    });
}
