using System.Text.Unicode;
using EtcdNet.Host.Client;
using EtcdNet.Host.Terminal;
using EtcdNet.Hosting.Configuration.Flags;
using EtcdNet.Hosting.Configuration.Options;
using Google.Protobuf;

namespace EtcdNet.Host.Commands.Admin;

/// <summary>One invocation of a command that has the syntax and output of its etcdctl counterpart.</summary>
internal sealed record AdminCall(CommandCall Call, ClientOptions Options, ClusterClient Client)
{
    public FlagValues Flags => Call.Flags;

    /// <summary>Returns a positional argument.</summary>
    public string this[int index] => ArgumentEncoding.BytesOf(Call, index).ToStringUtf8();

    /// <summary>Creates a command that also takes the connection flags and <c>--write-out</c>.</summary>
    public static Command Define(string name, string words, string help, Func<AdminCall, Task> run, params Flag[] own)
    {
        Flag[] flags = [.. own, .. ClientCommand.Flags("simple")];
        return new Command(name, words, help, flags, RunAsync) { RejectsRepeatedLists = true };

        async Task<int> RunAsync(CommandCall call)
        {
            ClientOptions options = await ClientCommand.ReadOptionsAsync(call, flags).ConfigureAwait(false);
            using var client = new ClusterClient(options);
            await run(new AdminCall(call, options, client)).ConfigureAwait(false);
            return 0;
        }
    }

    /// <summary>Returns a key as text, with escapes if it is not UTF-8.</summary>
    public static string TextOf(ByteString key) =>
        Utf8.IsValid(key.Span) ? key.ToStringUtf8() : TerminalText.Escape(key.Span);

    /// <summary>Makes a call that is safe to repeat, and prints the response.</summary>
    public async Task ReadAsync<TResponse>(string method, IMessage request, Func<TResponse, IEnumerable<string>> lines)
        where TResponse : IMessage, new()
    {
        TResponse response = await Client.ReadAsync<TResponse>(method, request).ConfigureAwait(false);
        Print(response, lines(response));
    }

    /// <summary>Makes a change, and prints the response.</summary>
    public async Task WriteAsync<TResponse>(string method, IMessage request, Func<TResponse, IEnumerable<string>> lines)
        where TResponse : IMessage, new()
    {
        TResponse response = await Client.WriteAsync<TResponse>(method, request).ConfigureAwait(false);
        Print(response, lines(response));
    }

    /// <summary>Returns the lines of a table, or comma-separated rows for the simple format.</summary>
    public IEnumerable<string> Table(string[] titles, IEnumerable<string[]> rows) => Flags.Text("write-out") == "table"
        ? BoxTable.Lines(titles,
            [.. rows.Select(static row => Array.ConvertAll(row, static cell => TerminalText.Escape(cell)))])
        : rows.Select(static row => string.Join(", ", row));

    /// <summary>Prints a response as JSON if that is selected, and otherwise the lines.</summary>
    public void Print(object response, IEnumerable<string> lines)
    {
        if (ClientCommand.WantsJson(Call))
        {
            Call.Terminal.Output.Write(EtcdctlJson.Format(response) + "\n");
            return;
        }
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
}
