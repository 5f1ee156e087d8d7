using EtcdNet.Configuration;
using EtcdNet.Configuration.Files;
using EtcdNet.Core.Logging;
using EtcdNet.Core.Policies;
using Serilog;

namespace EtcdNet.Hosting.Policies;

/// <summary>
/// Loads the policy file and reloads it when its contents change, which includes swapped symbolic links. A truncated
/// file can be valid YAML, so a change counts only when two consecutive checks read the same contents.
/// </summary>
internal sealed class PolicyReloader : IDisposable
{
    /// <summary>The time between two checks of the file.</summary>
    public static readonly TimeSpan CheckInterval = TimeSpan.FromSeconds(1);

    private readonly Lock _gate = new();
    private readonly string _path;
    private readonly Action<Policy> _apply;
    private readonly PolicyMetrics _metrics;
    private readonly ILogger _log;
    private readonly ITimer _timer;
    private Contents _seen;
    private Contents _handled;

    /// <exception cref="ConfigurationException">The file is unreadable or invalid.</exception>
    public PolicyReloader(string path, Action<Policy> apply, PolicyMetrics metrics, TimeProvider time, ILogger log)
    {
        (_path, _apply, _metrics, _log) = (path, apply, metrics, log.With(("path", path)));
        _seen = _handled = ReadFile();
        Load(_handled);
        _timer = time.CreateTimer(_ => Check(), null, CheckInterval, CheckInterval);
    }

    /// <inheritdoc/>
    public void Dispose() => _timer.Dispose();

    private void Check()
    {
        // Skip this check if the previous one is still waiting for the file system.
        if (!_gate.TryEnter())
            return;
        try
        {
            Contents previous = _seen;
            _seen = ReadFile();
            if (_seen != previous || _seen == _handled)
                return;
            _handled = _seen;
            Load(_handled);
            _log.Information("reloaded the policy file");
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            _metrics.ReloadFailed();
            _log.With(("error", error.Message)).Warning("cannot reload the policy file; keeping the previous policy");
        }
        finally
        {
            _gate.Exit();
        }
    }

    private void Load(Contents contents)
    {
        if (contents.Error is not null)
            throw new ConfigurationException(contents.Error);
        Policy policy = PolicyParser.Parse(contents.Text, _path);
        PolicyWarnings.Log(policy, _log);
        _apply(policy);
        _metrics.Loaded(policy);
    }

    private Contents ReadFile()
    {
        try
        {
            return new Contents(FileText.ReadYaml(_path), null);
        }
        catch (ConfigurationException error)
        {
            return new Contents("", error.Message);
        }
    }

    private sealed record Contents(string Text, string? Error);
}
