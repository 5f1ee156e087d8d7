using System.Text.RegularExpressions;
using EtcdNet.Client;
using EtcdNet.Configuration;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Wire;
using static EtcdNet.Protocol.Etcdserverpb.Compare.Types;

namespace EtcdNet.Cli.Commands;

/// <summary><c>etcdnet txn</c>.</summary>
internal static class TxnCommand
{
    private const string Operand = $"({InputLines.Quoted}|`[^`]*`)";

    // In the order of CompareResult.
    private static readonly string[] s_operators = ["=", ">", "<", "!="];

    public static Command Definition { get; } = new("txn", "", """
        Runs a transaction from standard input.
        The input has three sections, and an empty line ends each of them:
          1. Comparisons such as value("KEY") = "old", with value, version, create, mod or lease, and =, !=, < or >.
          2. The get, put and del requests to run if all comparisons hold, such as put KEY "new value".
          3. The requests to run otherwise.
        The first line of the output is SUCCESS or FAILURE. As in etcdctl, the exit code is 0 for both.
        """,
    [Command.Switch("interactive", "Print a prompt before each section."), .. ClientCommand.EtcdctlFlags()], RunAsync);

    /// <summary>Reads a transaction. Input that ends early is an error, so that no part of it runs alone.</summary>
    public static TxnRequest Read(CommandCall call)
    {
        var request = new TxnRequest();
        using IEnumerator<string> lines = InputLines.Read(call.Terminal).GetEnumerator();
        int number = 0;
        ReadSection("compares:", "malformed comparison", line => request.Compare.Add(ParseComparison(call, line)));
        ReadRequests("success", request.Success);
        ReadRequests("failure", request.Failure);
        return request;

        void ReadRequests(string outcome, IList<RequestOp> list) => ReadSection(
            $"{outcome} requests (get, put, del):", "invalid txn request", line => list.Add(ParseRequest(call, line)));

        void ReadSection(string prompt, string problem, Action<string> add)
        {
            if (call.Flags.Bool("interactive"))
                call.Terminal.Output.WriteLine(prompt);
            for (number++; lines.MoveNext(); number++)
            {
                if (lines.Current.Length == 0)
                    return;
                try
                {
                    add(lines.Current);
                }
                catch (Exception error) when (
                    error is FormatException or ConfigurationException or ExitException { Code: 1 })
                {
                    throw call.Wrong(
                        $"line {number}: {error.Message}", $"{problem}: {lines.Current}", ExitException.InvalidInput);
                }
            }
            throw call.Wrong("the input is incomplete, so nothing was sent. End each of the three sections with an "
                + "empty line: the comparisons, the requests for success, and the requests for failure",
                "EOF", ExitException.InvalidInput);
        }
    }

    private static async Task<int> RunAsync(CommandCall call)
    {
        using ClusterClient client = await ClientCommand.CreateClientAsync(call).ConfigureAwait(false);
        TxnRequest request = Read(call);
        bool isRead = request.Success.Concat(request.Failure).All(static each => each.RequestRange is not null);
        Task<TxnResponse> sent =
            isRead ? client.ReadAsync(EtcdMethods.Txn, request) : client.WriteAsync(EtcdMethods.Txn, request);
        new KeyPrinter(call).Print(await sent.ConfigureAwait(false));
        return 0;
    }

    private static Compare ParseComparison(CommandCall call, string line)
    {
        // etcdctl ignores the rest of the line, which could be a second condition.
        if (Comparison.Match(line) is not { Success: true, Groups: var parts } match
            || (match.Length < line.Length && call.Dialect.HasSafeguards))
        {
            throw new FormatException("expected a comparison with quotes and one of =, !=, < and >, such as "
                + "mod(\"KEY\") > \"0\", or an empty line before the requests");
        }
        string operand = InputLines.Unquote(parts[4].Value);
        Compare comparison = parts[1].Value switch
        {
            "val" or "value" => new() { Target = CompareTarget.Value, Value = RawText.BytesOf(operand) },
            "ver" or "version" => new() { Target = CompareTarget.Version, Version = Number() },
            "c" or "create" => new() { Target = CompareTarget.Create, CreateRevision = Number() },
            "m" or "mod" => new() { Target = CompareTarget.Mod, ModRevision = Number() },
            "lease" => new() { Target = CompareTarget.Lease, Lease = KeyArguments.Lease(call, operand, "the operand") },
            var other => throw new FormatException($"cannot compare {other}; use value, version, create, mod or lease"),
        };
        comparison.Key = RawText.BytesOf(InputLines.Unquote(parts[2].Value));
        comparison.Result = (CompareResult)s_operators.IndexOf(parts[3].Value);
        return comparison;

        long Number() => KeyArguments.Number(operand) ?? throw new FormatException($"\"{operand}\" is not an integer");
    }

    private static RequestOp ParseRequest(CommandCall call, string line)
    {
        string[] words = InputLines.Split(line);
        Command command = Array.Find(
            [GetCommand.Basic, PutCommand.Definition, DelCommand.Definition],
            each => words.Length > 1 && each.Name == words[0])
            ?? throw new FormatException("expected get, put or del with a key, or an empty line");
        CommandCall request = InputLines.Parse(call, command, words[1..]);
        return command.Name switch
        {
            "get" => new() { RequestRange = GetCommand.RequestOf(request) },
            "del" => new() { RequestDeleteRange = DelCommand.RequestOf(request) },
            _ when request.Words.Count > 1 || request.Flags.Bool("ignore-value") =>
                new() { RequestPut = PutCommand.RequestOf(request) },
            _ => throw call.Wrong("put needs a value; \"\" is the empty value", Etcdctl.EtcdctlErrors.PutArguments),
        };
    }

    private static Regex Comparison => field ??= new($@"^(\w+)\(\s*{Operand}\s*\)\s*(=|!=|<|>)\s*{Operand}");
}
