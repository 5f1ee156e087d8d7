using System.Text.RegularExpressions;
using EtcdNet.Configuration.Flags;
using EtcdNet.Configuration.Options;
using EtcdNet.Protocol.Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;

namespace EtcdNet.Cli.Commands.Etcdctl;

/// <summary>The rules of etcdctl and etcdutl 3.5 that apply across commands.</summary>
internal sealed class LinkDialect : Dialect
{
    public override bool HasSafeguards => false;

    public override bool Advises => false;

    public override bool HasPlainOutput => true;

    public override bool WaitsForMembers => true;

    public override bool KnowsMemberNames => false;

    // Many of etcdctl's commands have no timeout.
    public override TimeSpan WaitOf(CommandCall call, ClientOptions options) => call.Name.Split(' ') switch
    {
        _ when options.LogsIn => options.DialTimeout > TimeSpan.Zero ? options.DialTimeout : TimeSpan.MaxValue,
        ["elect" or "lock" or "role" or "txn" or "user" or "watch", ..] => TimeSpan.MaxValue,
        ["lease", "list" or "timetolive"] or ["check", "datascale"] => TimeSpan.MaxValue,
        ["check", "perf"] => TimeSpan.FromMinutes(1),
        ["lease", "keep-alive"] when call.Flags.Bool("once") => TimeSpan.MaxValue,
        ["snapshot", _] when !call.Flags.IsGiven("command-timeout") => TimeSpan.MaxValue,
        _ => options.RequestTimeout,
    };

    public override void AdjustConnection(CommandCall call)
    {
        FlagValues flags = call.Flags;
        if (Array.Find(["cert", "key", "cacert"], name => flags.IsGiven(name) && flags.Text(name) is "") is { } empty)
            throw new ExitException(ExitException.BadArguments, $"empty string is passed to --{empty} option");
        // Skipping the verification does not enable TLS, but the scheme of the first endpoint does.
        if (flags.Bool("insecure-transport") && flags.Text("cert") + flags.Text("cacert") is "")
            flags.Take("insecure-skip-tls-verify");
        if (flags.List("endpoints") is [var url, ..] && url.StartsWith("https:", StringComparison.OrdinalIgnoreCase))
            flags.Set(flags.Find("insecure-transport")!, "false");
        // kubeadm's probes put IPv4 addresses in brackets.
        if (flags.IsGiven("endpoints"))
            flags.Set(flags.Find("endpoints")!, BracketedHost.Replace(flags.Text("endpoints"), "$1"));
        // These requests have no timeout.
        if (call.Name.Split(' ')[0] is "txn" or "user" or "role")
            flags.Set(flags.Find("command-timeout")!, "24h");
    }

    public override Exception Error(Exception own, ExitException etcdctl) => etcdctl;

    public override string Summarize(RpcException error) => EtcdctlErrors.TextOf(error);

    public override IReadOnlyList<string> CheckWords(Command command, List<string> words) =>
        EtcdctlErrors.CheckCount(command, words);

    public override void ReadVariable(CommandCall call, Flag flag, string text, bool isForOutput) =>
        ClientEnvironment.Set(
            call, flag, text, ignoresInvalid: isForOutput ? flag.Name != "write-out" : flag.Kind == FlagKind.Duration);

    public override List<(string Name, EtcdUrl Url)> NameEndpoints(FlagValues flags, IReadOnlyList<EtcdUrl> urls) =>
        flags.HasText("discovery-srv")
            ? base.NameEndpoints(flags, urls)
            : [.. flags.List("endpoints").Distinct().Zip(urls)];

    public override bool IsSimple(string format) => format == "simple";

    // A format that etcdctl lacks for a response is an error.
    public override bool TryPrint(CommandCall call, object response)
    {
        string format = call.Flags.Text("write-out");
        if (response is AuthEnableResponse or AuthDisableResponse or CompactionResponse || IsSimple(format)
            || (format == "table" && response is MemberListResponse or not IMessage))
            return false;
        if ((format == "protobuf" ? AsEtcdctl(response) : response) is { } known && base.TryPrint(call, known))
            return true;
        throw EtcdctlErrors.UnsupportedFormat(format);
    }

    // Of a lease response, etcdctl serializes only the header.
    private static object? AsEtcdctl(object response) => response switch
    {
        LeaseGrantResponse or LeaseKeepAliveResponse or LeaseTimeToLiveResponse or LeaseLeasesResponse =>
            EtcdctlFields.HeaderOf((IMessage)response),
        LeaseRevokeResponse => null,
        WatchResponse watch => new WatchResponse(watch) { WatchId = 0, CancelReason = "" },
        _ => response,
    };

    private static Regex BracketedHost => field ??= new(@"\[([^:\[\]]+)\]");
}
