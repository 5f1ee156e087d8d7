using EtcdNet.Cli.Commands.Admin;
using EtcdNet.Configuration.Flags;

namespace EtcdNet.Cli.Commands.Etcdctl;

/// <summary>The defaults and checks of single commands in etcdctl and etcdutl 3.5.</summary>
internal static class LinkCommands
{
    /// <summary>Returns a command without the arguments that only etcdnet accepts.</summary>
    public static Command SyntaxOf(Command command) =>
        command.Name == "get" ? GetCommand.Basic : MemberArgument.WithoutNames(command);

    /// <summary>Returns a command as a link runs it.</summary>
    public static Command For(string tool, Command command) => command.Name == "watch"
        ? command with { RunAsync = static call => new LinkWatch(call).RunAsync() }
        : LinkEndpoints.Commands.FirstOrDefault(each => each.Name == command.Name)
            ?? command with { RunAsync = call => command.RunAsync(Adapt(tool, call)) };

    private static CommandCall Adapt(string tool, CommandCall call)
    {
        FlagValues flags = call.Flags;
        string format = flags.Text("write-out");
        switch (call.Name)
        {
            case "get" when flags.Bool("count-only") && (flags.Bool("keys-only") || format != "fields"):
                throw new ExitException(ExitException.BadArguments, GetCommand.Read(call).KeysOnly
                    ? "`--keys-only` and `--count-only` cannot be set at the same time, choose one"
                    : "--count-only is only for `--write-out=fields`");
            case "user add" when !flags.HasText("new-user-password"):
                flags.Take("new-user-password");
                break;
            case "snapshot save":
                flags.Take("write-out");
                break;
            case "snapshot status" when format == "protobuf":
                throw EtcdctlErrors.UnsupportedFormat(format);
            case "snapshot restore":
                return AdaptRestore(tool, call);
        }
        return call;
    }

    private static CommandCall AdaptRestore(string tool, CommandCall call)
    {
        FlagValues flags = call.Flags;
        // Scripts mix the links with etcd's own programs, so all must restore alike.
        if (!flags.IsGiven(RestoreBump.Flag.Name))
            flags.Set(RestoreBump.Flag, "0");
        if (!flags.IsGiven(RestoreBump.CompactedFlag.Name) && flags.Text(RestoreBump.Flag.Name) != "auto")
            flags.Set(RestoreBump.CompactedFlag, "false");
        if (flags.IsGiven("config-file"))
            return call;
        if (tool == "etcdutl" && !flags.IsGiven("data-dir"))
            throw new ExitException(1, "required flag(s) \"data-dir\" not set");
        if (flags.Text("data-dir").Length == 0)
            flags.Set(flags.Find("data-dir")!, $"{flags.Text("name")}.etcd");
        // etcd's tools do not complete their flags from the server's variables.
        var variables = call.Terminal.Environment
            .Where(static pair => !pair.Key.StartsWith("ETCD", StringComparison.Ordinal)).ToDictionary();
        return call with { Terminal = call.Terminal with { Environment = variables } };
    }
}
