using System.Net;
using EtcdNet.Configuration;
using EtcdNet.Core.Auth;
using EtcdNet.Core.Logging;
using EtcdNet.Observability;
using EtcdNet.Testing;
using EtcdNet.Testing.Certificates;
using EtcdNet.Testing.Processes;
using EtcdNet.Tls;
using Serilog.Events;

namespace EtcdNet.Host.Tests.Tls;

/// <summary>Tests reloading TLS files at run time, and the related log messages.</summary>
public sealed class ReloadedFilesTests : IDisposable
{
    private readonly TestCertificates _certificates = new();
    private readonly StringWriter _lines = new();
    private readonly ServerLog _log;

    public ReloadedFilesTests() => _log = ServerLog.ToWriter(_lines, LogEventLevel.Information);

    [Fact]
    public void A_changed_pair_is_taken_when_it_is_complete_and_said_once_until_then()
    {
        (string certificate, string key) = _certificates.Issue("server");
        var files = new ReloadedFiles<Identity>([certificate, key], () => Identity.Read(certificate, key), _log.Logger);
        Identity first = files.Current;
        Assert.Same(first, files.Current);

        (string nextCertificate, string nextKey) = _certificates.Issue("next");
        File.Copy(nextCertificate, certificate, overwrite: true);
        Assert.Same(first, files.Current);
        Assert.Same(first, files.Current);
        Assert.Equal(1, Count("cannot use changed files"));

        File.Copy(nextKey, key, overwrite: true);
        Assert.Equal("CN=next", files.Current.Context.TargetCertificate.Subject);
        Assert.Equal(1, Count("reloaded changed files"));

        File.WriteAllText(certificate, File.ReadAllText(certificate)[..200]);
        File.Delete(key);
        Assert.Equal("CN=next", files.Current.Context.TargetCertificate.Subject);
    }

    [Fact]
    public void A_volume_of_Kubernetes_changes_by_a_link_to_a_directory()
    {
        using var volume = new TempDirectory();
        Publish("1", "one");
        File.CreateSymbolicLink(volume.At("tls.crt"), "..data/tls.crt");
        var files = new ReloadedFiles<string>([volume.At("tls.crt")], () => File.ReadAllText(volume.At("tls.crt")), _log.Logger);
        Publish("2", "second");
        Assert.Equal("second", files.Current);

        void Publish(string version, string text)
        {
            Directory.CreateDirectory(volume.At(version));
            File.WriteAllText(Path.Combine(volume.At(version), "tls.crt"), text);
            if (Directory.Exists(volume.At("..data")))
                Directory.Delete(volume.At("..data"));
            File.CreateSymbolicLink(volume.At("..data"), version);
        }
    }

    [Fact]
    public void Files_that_every_request_asks_for_are_looked_at_once_in_a_while()
    {
        var time = new ManualTimeProvider();
        string path = _certificates.At("text");
        File.WriteAllText(path, "one");
        var files = new ReloadedFiles<string>([path], () => File.ReadAllText(path), _log.Logger, TimeSpan.FromSeconds(1), time);
        File.WriteAllText(path, "second");
        Assert.Equal("one", files.Current);
        time.Advance(TimeSpan.FromSeconds(1));
        Assert.Equal("second", files.Current);
        File.WriteAllText(path, "the third");
        Assert.Equal("second", files.Current);
    }

    [Fact]
    public void Unusable_files_are_read_again_once_a_second_or_when_they_change()
    {
        var time = new ManualTimeProvider();
        string path = _certificates.At("text");
        (int reads, bool fails) = (0, false);
        File.WriteAllText(path, "one");
        var files = new ReloadedFiles<string>(
            [path], () => ++reads > 0 && fails ? throw new IOException() : File.ReadAllText(path), _log.Logger,
            time: time);
        fails = true;
        File.WriteAllText(path, "second");
        Assert.Equal(("one", "one", 2), (files.Current, files.Current, reads));
        File.WriteAllText(path, "the third");
        Assert.Equal(("one", 3), (files.Current, reads));
        fails = false;
        time.Advance(TimeSpan.FromSeconds(1));
        Assert.Equal("the third", files.Current);
    }

    [Fact]
    public void Keys_of_web_tokens_that_vanish_during_the_start_are_named()
    {
        string key = _certificates.Issue("tokens").Key;
        TokenOptions options = TokenOptions.Parse($"jwt,sign-method=ES256,priv-key={key}", 0, static _ => null);
        File.Delete(key);
        Assert.StartsWith("--auth-token: JWT priv-key: ", Assert.Throws<ConfigurationException>(() => TokenKeys.Watch(options, TimeProvider.System, _log.Logger)).Message, StringComparison.Ordinal);
    }

    [Fact]
    public void Refusals_cannot_flood_the_log()
    {
        var time = new ManualTimeProvider();
        var refusals = new RejectionLogger("rejected connection on client endpoint", time, _log.Logger);
        var certificate = PemFile.ReadCertificates(_certificates.Issue("alice\nforged").Certificate)[0];
        for (int i = 0; i < 1000; i++)
            refusals.Write(new IPEndPoint(IPAddress.Loopback, i + 1), new string('x', 100_000), new Refusal("because", certificate));
        Assert.Equal(LogThrottle.DefaultLines, Count("rejected connection"));
        Assert.True(_lines.ToString().Length < LogThrottle.DefaultLines * 2000, "lines are short");
        time.Advance(LogThrottle.DefaultWindow);
        refusals.Write(null, null, new Refusal("because", null));
        Assert.Contains(
            $"\"omitted\":{1000 - LogThrottle.DefaultLines}", _lines.ToString(), StringComparison.Ordinal);
    }

    [Fact]
    public void A_caller_that_is_refused_every_second_is_summed_up()
    {
        var time = new ManualTimeProvider();
        var refusals = new RejectionLogger("rejected connection on client endpoint", time, _log.Logger);
        for (int second = 0; second < 60; second++)
        {
            refusals.Write(new IPEndPoint(IPAddress.Loopback, 1000 + second), null, new Refusal("remote error: tls: bad certificate", null));
            time.Advance(TimeSpan.FromSeconds(1));
        }
        // Every rejection in the first ten seconds is logged, and then one in ten.
        Assert.Equal(10 + 5, Count("rejected connection"));
        Assert.Equal(4, Count("\"omitted\":9"));
        refusals.Write(new IPEndPoint(IPAddress.Loopback, 1), null, new Refusal("another reason", null));
        Assert.Contains("another reason", _lines.ToString(), StringComparison.Ordinal);
    }

    public void Dispose()
    {
        _log.Dispose();
        _certificates.Dispose();
    }

    private int Count(string text) => _lines.ToString().Split(text).Length - 1;
}
