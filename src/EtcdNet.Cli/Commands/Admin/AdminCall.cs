using System.Text.Unicode;
using EtcdNet.Cli.Terminal;
using EtcdNet.Client;
using EtcdNet.CommandClient;
using EtcdNet.Configuration.Flags;
using EtcdNet.Configuration.Options;
using EtcdNet.Protocol.Wire;
using EtcdNet.Runtime;
using EtcdNet.StateMachine.Errors;
using Google.Protobuf;
using Grpc.Core;

namespace EtcdNet.Cli.Commands.Admin;

/// <summary>One invocation of a command that has the syntax and output of its etcdctl counterpart.</summary>
internal sealed record AdminCall(CommandCall Call, ClusterClient Client)
{
    public FlagValues Flags => Call.Flags;

    public ClientOptions Options => CommandSettings.OptionsOf(Client);

    /// <summary>Returns a positional argument as text, in which U+FFFD replaces invalid UTF-8.</summary>
    public string this[int index] => ArgumentEncoding.BytesOf(Call, index).ToStringUtf8();

    /// <summary>Returns a positional argument as <see cref="RawText"/>.</summary>
    public string Raw(int index) => RawText.Of(ArgumentEncoding.BytesOf(Call, index).Span);

    /// <summary>Returns a positional argument that names a user or role.</summary>
    public string Name(int index) => CheckName(Raw(index));

    /// <summary>Returns the name of a user or role, and rejects one that is not UTF-8.</summary>
    public static string CheckName(string name) =>
        RawText.IsUtf8(name) ? name : throw CommandArguments.Wrong("user and role names must be UTF-8");

    /// <summary>Creates a command that also takes the connection flags and <c>--write-out</c>.</summary>
    public static Command Define(string name, string words, string help, Func<AdminCall, Task> run, params Flag[] own)
    {
        Flag[] flags = [.. own, .. ClientCommand.EtcdctlFlags()];
        return new Command(name, words, help, flags, RunAsync) { RejectsRepeatedLists = true };

        async Task<int> RunAsync(CommandCall call)
        {
            using ClusterClient client = await ClientCommand.CreateClientAsync(call).ConfigureAwait(false);
            await run(new AdminCall(call, client)).ConfigureAwait(false);
            return 0;
        }
    }

    /// <summary>Returns a key as text, with escapes if it is not UTF-8.</summary>
    public static string TextOf(ByteString key) =>
        Utf8.IsValid(key.Span) ? key.ToStringUtf8() : TerminalText.Escape(key.Span);

    /// <summary>Returns true if a call fails with the expected error, and false if it succeeds.</summary>
    public static async Task<bool> FailsWithAsync(Task call, EtcdError expected)
    {
        try
        {
            await call.ConfigureAwait(false);
            return false;
        }
        catch (ClientCallException error) when (error.Message.Contains(expected.Message, StringComparison.Ordinal))
        {
            return true;
        }
    }

    /// <summary>Returns the endpoints with their names as they were typed.</summary>
    public List<(string Name, EtcdUrl Url)> NamedEndpoints() => Call.Dialect.NameEndpoints(Flags, Options.Endpoints);

    /// <summary>Makes a call that is safe to repeat, and prints the response.</summary>
    public Task ReadAsync<TRequest, TResponse>(
        UnaryMethod<TRequest, TResponse> method, TRequest request, Func<TResponse, IEnumerable<string>> lines)
        where TRequest : class, IMessage, new()
        where TResponse : class, IMessage, new() =>
        SendAsync(method, request, isWrite: false, response => lines((TResponse)response));

    /// <summary>Makes a change, and prints the response.</summary>
    public Task WriteAsync<TRequest, TResponse>(
        UnaryMethod<TRequest, TResponse> method, TRequest request, Func<TResponse, IEnumerable<string>> lines)
        where TRequest : class, IMessage, new()
        where TResponse : class, IMessage, new() =>
        SendAsync(method, request, isWrite: true, response => lines((TResponse)response));

    /// <summary>Returns the lines of a table, or comma-separated rows for the simple format.</summary>
    public IEnumerable<string> Table(string[] titles, IEnumerable<string[]> rows) => Flags.Text("write-out") == "table"
        ? BoxTable.Lines(Call.Dialect.HasPlainOutput, titles,
            [.. rows.Select(static row => Array.ConvertAll(row, static cell => TerminalText.Escape(cell)))])
        : rows.Select(static row => string.Join(", ", row));

    /// <summary>Prints a response in a format for programs if one is selected, and otherwise the lines.</summary>
    public void Print(object response, IEnumerable<string> lines)
    {
        if (Call.Dialect.TryPrint(Call, response))
            return;
        foreach (string line in lines)
            PrintLine(line);
    }

    /// <summary>Prints a line in any format. On a terminal, it is escaped except for an indenting tab.</summary>
    public void PrintLine(string line)
    {
        int indent = line.StartsWith('\t') ? 1 : 0;
        Call.Terminal.Output.Write(line[..indent]);
        Call.Terminal.OutputStream.WriteDataLine(line[indent..]);
    }

    private async Task SendAsync(
        Method<IMessage, IMessage> method, IMessage request, bool isWrite, Func<IMessage, IEnumerable<string>> lines)
    {
        IMessage response = await Client.SendAsync(method, request, isWrite, default).ConfigureAwait(false);
        Print(response, lines(response));
    }
}
