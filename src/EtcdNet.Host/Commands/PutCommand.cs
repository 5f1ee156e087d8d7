using System.Globalization;
using System.Text;
using EtcdNet.Host.Client;
using EtcdNet.Hosting.Common;
using EtcdNet.Hosting.Configuration.Flags;
using EtcdNet.Hosting.Configuration.Options;
using EtcdNet.Protocol.Etcdserverpb;
using Google.Protobuf;

namespace EtcdNet.Host.Commands;

/// <summary><c>etcdnet put</c>.</summary>
internal static class PutCommand
{
    public static Command Definition { get; } = new("put", "KEY [VALUE]", """
        Writes a key.
        Without VALUE, the value is read from standard input, byte for byte.
        Put -- before a key or value that starts with a dash.
        """,
    [
        Command.Flag("lease", FlagKind.Text, "0", "ID of the lease to attach, in hexadecimal."),
        .. ClientCommand.Flags("simple"),
    ], RunAsync);

    private static async Task<int> RunAsync(CommandCall call)
    {
        var request = new PutRequest
        {
            Key = ArgumentEncoding.BytesOf(call, 0),
            Value = ArgumentEncoding.BytesOf(call, 1),
            Lease = ParseLease(call.Flags.Text("lease")),
        };
        ClientOptions options =
            await ClientCommand.ReadWithoutPromptAsync(call, Definition.Flags).ConfigureAwait(false);
        if (call.Words.Count == 1 && Console.IsInputRedirected && ClientFlags.LacksPassword(options, call.Flags))
        {
            throw new ConfigurationException(
                "standard input cannot hold both the password and the value: set --password or ETCDCTL_PASSWORD",
                exitCode: 2);
        }
        options = ClientCommand.WithPassword(options, call);
        if (call.Words.Count == 1)
            request.Value = ReadValue(call.Terminal);
        new KeyPrinter(call).Print(await new KeyValueClient(options).PutAsync(request).ConfigureAwait(false));
        return 0;
    }

    private static long ParseLease(string text)
    {
        bool isNegative = text.StartsWith('-');
        ReadOnlySpan<char> digits = text.AsSpan(isNegative ? 1 : 0);
        if (!long.TryParse(digits, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out long id) || id < 0)
            throw new ConfigurationException($"--lease must be a hexadecimal lease ID, not \"{text}\"", exitCode: 2);
        return isNegative ? -id : id;
    }

    private static ByteString ReadValue(CommandTerminal terminal)
    {
        ByteString value = terminal.RawInput is { } input
            ? ByteString.FromStream(input)
            : ByteString.CopyFrom(terminal.Input.ReadToEnd(), Encoding.UTF8);
        // Empty input usually means that an earlier command of the pipeline has failed.
        return value.IsEmpty
            ? throw new ConfigurationException("standard input is empty; pass \"\" for an empty value", exitCode: 2)
            : value;
    }
}
