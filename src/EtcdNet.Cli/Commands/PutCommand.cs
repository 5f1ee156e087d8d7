using System.Text;
using EtcdNet.Cli.Commands.Etcdctl;
using EtcdNet.Client;
using EtcdNet.Configuration;
using EtcdNet.Configuration.Flags;
using EtcdNet.Configuration.Options;
using EtcdNet.Protocol.Etcdserverpb;
using Google.Protobuf;

namespace EtcdNet.Cli.Commands;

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
        Command.Switch("ignore-value", "Keep the key's current value."),
        Command.Switch("ignore-lease", "Keep the key's current lease."),
        KeyArguments.PreviousValue,
        .. ClientCommand.EtcdctlFlags(),
    ], RunAsync);

    /// <summary>Returns the request that the arguments describe, without a value from standard input.</summary>
    public static PutRequest RequestOf(CommandCall call)
    {
        var request = new PutRequest
        {
            Key = ArgumentEncoding.BytesOf(call, 0),
            Value = ArgumentEncoding.BytesOf(call, 1),
            Lease = KeyArguments.Lease(call, call.Flags.Text("lease"), "--lease"),
            PrevKv = call.Flags.Bool("prev-kv"),
            IgnoreValue = call.Flags.Bool("ignore-value"),
            IgnoreLease = call.Flags.Bool("ignore-lease"),
        };
        return !request.IgnoreValue || call.Words.Count == 1 ? request : throw call.Wrong(
            "--ignore-value cannot be combined with VALUE",
            "put command needs only 1 argument when 'ignore-value' is set");
    }

    private static async Task<int> RunAsync(CommandCall call)
    {
        PutRequest request = RequestOf(call);
        bool readsInput = call.Words.Count == 1 && !request.IgnoreValue;
        ClientOptions options =
            await ClientCommand.ReadWithoutPromptAsync(call, Definition.Flags).ConfigureAwait(false);
        if (readsInput && Console.IsInputRedirected && ClientFlags.LacksPassword(options, call.Flags))
        {
            throw new ConfigurationException(
                "standard input cannot hold both the password and the value: set --password or ETCDCTL_PASSWORD",
                exitCode: 2);
        }
        options = ClientCommand.WithPassword(options, call);
        if (readsInput)
            request.Value = ReadValue(call);
        using var client = ClientCommand.CreateClient(call, options);
        new KeyPrinter(call).Print(await client.WriteAsync(EtcdMethods.Put, request).ConfigureAwait(false));
        return 0;
    }

    private static ByteString ReadValue(CommandCall call)
    {
        ByteString value = call.Terminal.RawInput is { } input
            ? ByteString.FromStream(input)
            : ByteString.CopyFrom(call.Terminal.Input.ReadToEnd(), Encoding.UTF8);
        // Empty input usually means that an earlier command of the pipeline has failed.
        return value.IsEmpty
            ? throw call.Wrong("standard input is empty; pass \"\" for an empty value", EtcdctlErrors.PutArguments)
            : value;
    }
}
