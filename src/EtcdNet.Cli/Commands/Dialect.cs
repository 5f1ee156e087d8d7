using EtcdNet.Cli.Commands.Etcdctl;
using EtcdNet.Configuration.Flags;
using EtcdNet.Configuration.Options;
using Grpc.Core;

namespace EtcdNet.Cli.Commands;

/// <summary>The rules that depend on the name of the executable. These are the rules of <c>etcdnet</c>.</summary>
internal class Dialect
{
    public static Dialect Own { get; } = new();

    /// <summary>Whether commands guard against likely mistakes, such as an empty prefix or a lost lock.</summary>
    public virtual bool HasSafeguards => true;

    /// <summary>Whether commands add advice to their results and errors.</summary>
    public virtual bool Advises => true;

    /// <summary>Whether tables have ASCII borders, and progress is written even to a pipe.</summary>
    public virtual bool HasPlainOutput => false;

    /// <summary>Whether commands wait for an unavailable endpoint, instead of failing or skipping it at once.</summary>
    public virtual bool WaitsForMembers => false;

    /// <summary>Whether a member can be selected by its name.</summary>
    public virtual bool KnowsMemberNames => true;

    /// <summary>Returns how long a command's client waits for an unavailable cluster.</summary>
    public virtual TimeSpan WaitOf(CommandCall call, ClientOptions options) => TimeSpan.Zero;

    /// <summary>Selects the wording and exit code of an error.</summary>
    public virtual Exception Error(Exception own, ExitException etcdctl) => own;

    /// <summary>Returns a failed call as a line of a report.</summary>
    public virtual string Summarize(RpcException error) => error.Status.Detail.Split('\n')[0];

    /// <summary>Checks the positional arguments, and returns those that count.</summary>
    public virtual IReadOnlyList<string> CheckWords(Command command, List<string> words) =>
        CommandArguments.CheckWords(command, words);

    /// <summary>Applies an <c>ETCDCTL_*</c> variable. Flags override those for the output and the endpoints.</summary>
    public virtual void ReadVariable(CommandCall call, Flag flag, string text, bool isForOutput)
    {
        bool isChosen = call.Flags.IsGiven(flag.Name)
            || (flag.Name == "write-out" && (call.Flags.IsGiven("print-value-only") || call.Flags.IsGiven("decode")));
        if (isForOutput ? !isChosen && text != "simple" : !isChosen || flag.Name != "endpoints")
            ClientEnvironment.Set(call, flag, text, ignoresInvalid: isForOutput);
    }

    /// <summary>Reinterprets the connection flags after the variables have been read.</summary>
    public virtual void AdjustConnection(CommandCall call)
    {
    }

    /// <summary>Returns the endpoints with their names as they were typed.</summary>
    public virtual List<(string Name, EtcdUrl Url)> NameEndpoints(FlagValues flags, IReadOnlyList<EtcdUrl> urls) =>
        [.. urls.Select(url =>
            (flags.List("endpoints").FirstOrDefault(text => url.Text == $"{url.Scheme}://{text}", url.Text), url))];

    /// <summary>Whether a command without a table prints the simple format.</summary>
    public virtual bool IsSimple(string format) => format is "simple" or "table";

    /// <inheritdoc cref="EtcdctlOutput.TryPrint"/>
    public virtual bool TryPrint(CommandCall call, object response) => EtcdctlOutput.TryPrint(call, response);
}
