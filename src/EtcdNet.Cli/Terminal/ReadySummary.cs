using System.Net;
using EtcdNet.Configuration;
using EtcdNet.Configuration.Options;
using EtcdNet.Observability;
using EtcdNet.Runtime;
using Serilog;

namespace EtcdNet.Cli.Terminal;

/// <summary>The summary that a server prints on a terminal once it is ready.</summary>
internal static class ReadySummary
{
    private const string DefaultEndpoint = "http://127.0.0.1:2379";

    private static string Title => $"EtcdNet {Versions.EtcdNet} is ready.";

    /// <summary>
    /// Prints the summary if standard output is a terminal and does not carry the log. If the terminal also shows a
    /// JSON log, the summary is a line of that log instead.
    /// </summary>
    public static void Print(EtcdOptions options, ServerLog serverLog)
    {
        if (Console.IsOutputRedirected || options.LogOutputs.Any(IsStandardOutput))
            return;
        if (LogTerminal.CarriesJson(options))
        {
            ILogger log = serverLog.Logger;
            foreach ((string label, string value) in Rows(options))
                log = log.ForContext(label.ToLowerInvariant().Replace(' ', '-'), value);
            log.ForContext(typeof(ReadySummary)).Information(Title);
            return;
        }
        serverLog.FlushAsync().Wait(BackgroundWriter.TerminalTimeout);
        // A terminal does not interleave a single write with the log lines of other threads.
        using BackgroundWriter output = BackgroundWriter.OpenOutput();
        output.Write(Text(options));
        output.Flush();
    }

    /// <summary>Returns the summary.</summary>
    public static string Text(EtcdOptions options) => $"\n{Title}\n\n"
        + string.Concat(Rows(options).Select(static row => $"  {row.Label,-16}{TerminalText.Escape(row.Value)}\n"))
        + "\n";

    private static IEnumerable<(string Label, string Value)> Rows(EtcdOptions options)
    {
        yield return ("Client URLs", string.Join(", ", options.ListenClientUrls));
        yield return ("Peer URLs", string.Join(", ", options.ListenPeerUrls));
        yield return ("Data directory", Path.GetFullPath(options.DataDir));
        IReadOnlyList<EtcdUrl> http =
            options.ListenClientHttpUrls.Count > 0 ? options.ListenClientHttpUrls : options.ListenClientUrls;
        if (options.EnableConsole && Best(http) is { IsUnix: false } console)
            yield return ("Web console", $"{Reachable(console, options)}/console/");
        if (Best(options.ListenClientUrls) is { } client)
        {
            string endpoint = Reachable(client, options);
            string flags = endpoint is DefaultEndpoint or "http://localhost:2379" ? "" : $" --endpoints {endpoint}";
            yield return ("Try", $"etcdnet status{flags}{(client.IsTls ? " --cacert CA_FILE" : "")}");
        }
    }

    private static bool IsStandardOutput(string output) =>
        output is "stdout" or "/dev/stdout" or "/dev/fd/1" or "/proc/self/fd/1";

    /// <summary>Prefers the URL that is easiest to use: plain TCP, then TLS, then a Unix socket.</summary>
    private static EtcdUrl? Best(IReadOnlyList<EtcdUrl> urls) =>
        urls.FirstOrDefault(static url => url is { IsUnix: false, IsTls: false, Port: > 0 })
        ?? urls.FirstOrDefault(static url => url is { IsUnix: false, Port: > 0 })
        ?? urls.FirstOrDefault(static url => url.IsUnix);

    /// <summary>Replaces a wildcard address with one that a client on this machine can use.</summary>
    private static string Reachable(EtcdUrl url, EtcdOptions options)
    {
        if (!IsWildcard(url))
            return url.Text;
        // A certificate is more likely to cover the advertised name than a loopback address.
        EtcdUrl? advertised = options.AdvertiseClientUrls
            .FirstOrDefault(other => url.IsTls && other.Scheme == url.Scheme && other.Port == url.Port);
        if (advertised is not null && !IsWildcard(advertised))
            return advertised.Text;
        return $"{url.Scheme}://127.0.0.1:{url.Port}";
    }

    private static bool IsWildcard(EtcdUrl url) =>
        !url.IsUnix
        && (url.Host.Length == 0 || IPAddress.Any.Equals(url.Address) || IPAddress.IPv6Any.Equals(url.Address));
}
