using EtcdNet.Client;
using EtcdNet.Configuration.Flags;
using Grpc.Core;

namespace EtcdNet.Cli.Commands.Etcdctl;

/// <summary>The error texts and exit codes of etcdctl 3.5, which scripts match.</summary>
internal static class EtcdctlErrors
{
    public const string PutArguments = "put command needs 1 argument and input from stdin or 2 arguments";

    /// <summary>Returns a failed call as the Go client reports it.</summary>
    public static string TextOf(RpcException error)
    {
        RpcException cause = (error as ClientCallException)?.Cause ?? error;
        string detail = cause.Status.Detail;
        // The Go client repeats such calls until its deadline.
        bool isRepeated = error is ClientCallException { IsTransient: true };
        if (!isRepeated && (cause is ClientCallException || detail.StartsWith("etcdserver:", StringComparison.Ordinal)))
            return detail;
        return isRepeated || cause.StatusCode is StatusCode.DeadlineExceeded or StatusCode.Cancelled
            ? "context deadline exceeded"
            : $"rpc error: code = {cause.StatusCode} desc = {detail}";
    }

    /// <summary>Returns the error of a command whose call has failed.</summary>
    public static ExitException OfCall(string command, RpcException error) => command switch
    {
        "snapshot save" => new(ExitException.Interrupted, TextOf(error)),
        _ when error is ClientCallException { IsLogin: true } => new(ExitException.BadConnection, TextOf(error)),
        "lease grant" or "lease revoke" => new(1, $"failed to {command.Split(' ')[1]} lease ({TextOf(error)})"),
        "lease list" or "lease timetolive" or "lease keep-alive" => new(ExitException.BadConnection, TextOf(error)),
        _ => new(1, TextOf(error)),
    };

    /// <summary>Returns Go's text for an invalid integer.</summary>
    public static string NotANumber(string text, string parser = "ParseInt") =>
        $"strconv.{parser}: parsing \"{text}\": invalid syntax";

    public static ExitException UnsupportedFormat(string format) =>
        new(ExitException.BadFeature, $"{format} not supported as output format");

    public static ExitException UnknownFlag(string argument) => new(1, argument[1] == '-'
        ? $"unknown flag: {argument.Split('=')[0]}"
        : $"unknown shorthand flag: '{argument[1]}' in {argument.Split('=')[0]}");

    public static ExitException InvalidValue(Flag flag, string text, string error) => flag.Name switch
    {
        "write-out" => new(ExitException.BadFeature, "unsupported output format"),
        "consistency" => new(ExitException.BadFeature, $"unknown consistency flag \"{text}\""),
        "order" => new(ExitException.BadFeature, $"bad sort order {text}"),
        "sort-by" => new(ExitException.BadFeature, $"bad sort target {text}"),
        _ => new(1, $"invalid argument \"{text}\" for \"--{flag.Name}\" flag: "
            + (flag.Kind == FlagKind.Int ? NotANumber(text) : error)),
    };

    /// <summary>Checks the number of arguments, and drops those that etcdctl ignores.</summary>
    public static IReadOnlyList<string> CheckCount(Command command, List<string> words)
    {
        bool ignoresRest = command.Name.Split(' ') is ["get" or "put" or "defrag" or "endpoint" or "version", ..]
            or ["check", _] or ["member" or "lease", "list"] or [_, "grant-permission" or "revoke-permission"];
        return words.Count >= command.WordCount && (ignoresRest || words.Count <= command.WordCountMax)
            ? [.. words.Take(command.WordCountMax)]
            : throw new ExitException(ExitException.BadArguments, CountText(command.Name, words.Count));
    }

    private static string CountText(string name, int count) => name.Split(' ') switch
    {
        ["get" or "del"] => $"{name} command needs one argument as key and an optional argument as range_end",
        ["put"] => PutArguments,
        ["txn"] => "txn command does not accept argument",
        ["lock"] => "lock takes a lock name argument and an optional command to execute",
        ["elect"] => "elect takes one election name argument and an optional proposal argument",
        ["alarm", _] => $"{name} command accepts no arguments",
        ["auth", _] => $"{name} command does not accept any arguments",
        ["lease", "grant"] => $"{name} command needs TTL argument",
        ["lease", not "revoke"] => $"{name} command needs lease ID as argument",
        ["member", "add"] => count == 0 ? "member name not provided" : "too many arguments",
        ["member", _] => "member ID is not provided",
        ["snapshot", "save"] => $"{name} expects one argument",
        ["snapshot", _] => $"{name} requires exactly one argument",
        [_, "list"] => $"{name} command requires no arguments",
        [_, "grant-role"] => "user grant command requires user name and role name as its argument",
        [_, "revoke-role"] => $"{name} requires user name and role name as its argument",
        [_, "grant-permission"] =>
            "role grant command requires role name, permission type, and key [endkey] as its argument",
        [_, "revoke-permission"] => $"{name} command requires role name and key [endkey] as its argument",
        [("user" or "role") and var kind, _] => $"{name} command requires {kind} name as its argument",
        _ => $"{name} command needs 1 argument",
    };
}
