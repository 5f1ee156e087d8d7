using System.Collections.Frozen;
using EtcdNet.Cli.Terminal;
using EtcdNet.Configuration.Flags;
using EtcdNet.Platform;
using EtcdNet.Protocol.Wire;

namespace EtcdNet.Cli.Commands;

/// <summary>A subcommand of <c>etcdnet</c>.</summary>
/// <param name="Name">The name, which has one or more words.</param>
/// <param name="Words">The positional arguments as the help shows them, optional ones in brackets.</param>
/// <param name="Help">The help text.</param>
/// <param name="Flags">The command's own flags.</param>
/// <param name="RunAsync">Runs the command and returns the exit code.</param>
internal sealed record Command(string Name, string Words, string Help, IReadOnlyList<Flag> Flags, Func<CommandCall, Task<int>> RunAsync)
{
    /// <summary>Maps one-letter flags to their long names.</summary>
    public static FrozenDictionary<string, string> Letters { get; } =
        ((string[])["discovery-srv", "interactive", "listen", "write-out"]).ToFrozenDictionary(name => name[..1]);

    /// <summary>Whether the command also accepts all server flags, parsed as the server parses them.</summary>
    public bool TakesServerFlags { get; init; }

    /// <summary>Whether any arguments may follow <c>--</c>. The command receives them as its words.</summary>
    public bool TakesTrailingArguments { get; init; }

    /// <summary>Whether the command receives the first <c>--</c> among its words.</summary>
    public bool KeepsSeparator => Words.Contains("[--]", StringComparison.Ordinal);

    /// <summary>Whether a repeated list flag, which etcdctl would merge, is an error instead of an override.</summary>
    public bool RejectsRepeatedLists { get; init; }

    /// <summary>Whether a repeated <c>--endpoints</c> adds to the list.</summary>
    public bool MergesRepeatedEndpoints { get; init; }

    /// <summary>All accepted flags, by long and short name.</summary>
    public FrozenDictionary<string, Flag> FlagsByName => field ??= Flags.Concat(TakesServerFlags ? FlagTable.All : [])
        .SelectMany(static flag => LettersOf(flag).Prepend(flag.Name), static (flag, name) => (flag, name))
        .ToFrozenDictionary(static named => named.name, static named => named.flag);

    /// <summary>The number of required positional arguments.</summary>
    public int WordCount => Words.Split(' ').Count(static word => word is [not '[', ..]);

    /// <summary>The number of positional arguments, including the optional ones.</summary>
    public int WordCountMax =>
        Words.Contains("...", StringComparison.Ordinal) ? int.MaxValue : WordCount + Words.AsSpan().Count('[');

    /// <summary>The allowed values of the positional argument, such as <c>bash|zsh|fish</c>; empty for any.</summary>
    public IReadOnlyList<string> WordChoices => Words.Contains('|', StringComparison.Ordinal) ? Words.Split('|') : [];

    /// <summary>Returns a flag's one-letter names. A server flag has none, even if a command shares its name.</summary>
    public static IEnumerable<string> LettersOf(Flag flag) =>
        Letters.GetValueOrDefault(flag.Name[..1]) == flag.Name
        && !ReferenceEquals(FlagTable.ByName.GetValueOrDefault(flag.Name), flag) ? [flag.Name[..1]] : [];

    /// <summary>Creates a flag that is off by default.</summary>
    public static Flag Switch(string name, string help) => Flag(name, FlagKind.Bool, "false", help);

    /// <summary>Creates a flag for a command.</summary>
    public static Flag Flag(string name, FlagKind kind, string byDefault, string help) => new(name, kind, byDefault, FlagGroup.Member, FlagStatus.Built, help);
}

/// <summary>One invocation of a command.</summary>
/// <param name="Words">The positional arguments.</param>
/// <param name="Flags">The flag values.</param>
/// <param name="Terminal">The environment and standard streams.</param>
internal sealed record CommandCall(IReadOnlyList<string> Words, FlagValues Flags, CommandTerminal Terminal)
{
    /// <summary>The name of the command.</summary>
    public string Name { get; init; } = "";

    /// <summary>The rules of the program that the executable was called as.</summary>
    public Dialect Dialect { get; init; } = Dialect.Own;

    /// <summary>Whether the words come from <see cref="RawText.Of"/>, and so can be binary.</summary>
    public bool HasRawWords { get; init; }

    /// <summary>Returns the error for invalid arguments. A link uses etcdctl's text and exit code.</summary>
    public Exception Wrong(string message, string etcdctlText, int etcdctlCode = ExitException.BadArguments) =>
        Dialect.Error(CommandArguments.Wrong(message), new(etcdctlCode, etcdctlText));

    /// <summary>Returns the error for a failed operation. A link uses etcdctl's text and exit code.</summary>
    public Exception Failure(string message, string etcdctlText, int etcdctlCode = 1) =>
        Dialect.Error(new IOException(message), new(etcdctlCode, etcdctlText));

    /// <summary>Rejects arguments that are probably a mistake, unless the dialect has no safeguards.</summary>
    public void Safeguard(string message)
    {
        if (Dialect.HasSafeguards)
            throw CommandArguments.Wrong(message);
    }

    /// <summary>Prints a warning to standard error.</summary>
    public void Warn(string message) => Terminal.ErrorStream.WriteLine(new Cell("Warning: ", Tone.Warning), message);
}

/// <summary>
/// The environment variables and standard streams of a command. Results go to <c>Output</c>; progress and errors go to
/// <c>Error</c>.
/// </summary>
internal sealed record CommandTerminal(
    IReadOnlyDictionary<string, string> Environment, TextReader Input, TextWriter Output, TextWriter Error)
{
    /// <summary><see cref="Output"/> with the properties of its terminal, if it has one.</summary>
    public TerminalStream OutputStream { get; init; } = new(Output);

    /// <summary><see cref="Error"/> with the properties of its terminal, if it has one.</summary>
    public TerminalStream ErrorStream { get; init; } = new(Error);

    /// <summary>The bytes of standard input; null if there is only <see cref="Input"/>.</summary>
    public Stream? RawInput { get; init; }

    /// <summary>Standard output for bytes that may not be text; null if there is only <see cref="Output"/>.</summary>
    public Stream? RawOutput { get; init; }

    /// <summary>Whether the output is a pipe that its reader has closed.</summary>
    public bool IsOutputClosed => RawOutput is StandardStream { IsBroken: true };

    /// <summary>Returns the undecoded command line; null if it is unavailable.</summary>
    public Func<byte[]?> ReadRawCommandLine { get; init; } = ProcFile.RawCommandLine;

    /// <summary>Looks up SRV records; null for the system's name servers.</summary>
    public DnsLookup? Resolver { get; init; }

    /// <summary>Asks a question, and returns whether the answer is yes.</summary>
    public bool Confirms(string question)
    {
        Output.Write($"{question} [y/N] ");
        Output.Flush();
        return Input.ReadLine()?.Trim().ToLowerInvariant() is "y" or "yes";
    }

    /// <summary>Writes bytes to standard output, and fails if that is closed.</summary>
    public void WriteRaw(ReadOnlyMemory<byte> bytes)
    {
        RawOutput?.Write(bytes.Span);
        if (RawOutput is null || IsOutputClosed || RawOutput == Stream.Null)
            throw new IOException("standard output was closed before all data was written");
    }
}
