using System.Text;
using EtcdNet.Testing.Processes;
using Google.Protobuf;

namespace EtcdNet.Conformance.EtcdCtl;

/// <summary>
/// Runs bash scripts in a temporary directory, with etcdctl and etcdutl as links to etcdnet or to etcd's programs.
/// </summary>
internal sealed class ToolShell : IDisposable
{
    // "lines N COMMAND" stops a command with SIGINT after N lines, and "first COMMAND" after its first byte.
    // "down" selects an endpoint without a server. "interact N TEXT" ends the input of a watch after N lines.
    private const string Functions = """
        start() { rm -f fifo; mkfifo fifo; "$@" > fifo <&0 & pid=$!; exec 3< fifo; }
        stop() { kill -${SIGNAL:-INT} $pid; cat <&3; wait $pid; }
        take() { for _ in $(seq $1); do IFS= read -r line <&3 && printf '%s\n' "$line"; done; }
        lines() { start "${@:2}"; take $1; stop; }
        first() { start "$@"; dd bs=1 count=1 status=none <&3; if [ -s /dev/fd/1 ]; then stop; else wait $pid; fi; }
        down() { ETCDCTL_ENDPOINTS=unix://none:0 ETCDCTL_DIAL_TIMEOUT=200ms ETCDCTL_COMMAND_TIMEOUT=200ms; }
        interact() {
          rm -f input; mkfifo input; exec 4<> input; start sh -c 'exec etcdctl watch -i < input 4>&-'
          echo "$2" >&4; take $1; exec 4>&-; wait $pid
        }
        """;

    private readonly TempDirectory _directory = new();

    public ToolShell(bool usesEtcdNet, string endpoints)
    {
        foreach (string tool in (string[])["etcdctl", "etcdutl"])
        {
            File.CreateSymbolicLink(
                _directory.At(tool), usesEtcdNet ? ServerTarget.EtcdNet.Binary : ServerTarget.Oracle.Tool(tool));
        }

        File.CreateSymbolicLink(_directory.At("etcdnet"), ServerTarget.EtcdNet.Binary);
        Variables = new()
        {
            ["PATH"] = $"{_directory.Path}:/usr/bin:/bin",
            ["ETCDCTL_ENDPOINTS"] = endpoints,
            ["ETCDCTL_DIAL_TIMEOUT"] = "30s",
            ["ETCDCTL_COMMAND_TIMEOUT"] = "30s",
        };
    }

    public Dictionary<string, string> Variables { get; }

    public string Etcdctl => At("etcdctl");

    public string At(string name) => _directory.At(name);

    /// <summary>Runs a script. Output that is a protobuf message is returned as its field numbers and values.</summary>
    public async Task<CommandResult> RunAsync(string script, string? input = null)
    {
        await File.WriteAllTextAsync(_directory.At("stdin"), input);
        CommandResult result = await Command.RunAsync(
            "bash", ["-c", $"cd \"$0\"; exec < stdin > stdout\n{Functions}\n{script}", _directory.Path], null,
            Variables, TimeSpan.FromMinutes(2));
        byte[] output = await File.ReadAllBytesAsync(_directory.At("stdout"));
        bool isProtobuf = Variables.GetValueOrDefault("FORMAT") == "-w protobuf";
        return result with { Output = isProtobuf ? Decode(output) : Encoding.UTF8.GetString(output) };
    }

    public void Dispose() => _directory.Dispose();

    private static string Decode(byte[] bytes)
    {
        var text = new StringBuilder();
        using var fields = new CodedInputStream(bytes);
        try
        {
            bool isText = Array.TrueForAll(bytes, static each => each is >= 0x20 or (byte)'\n');
            for (uint tag; !isText && (tag = fields.ReadTag()) != 0;)
            {
                string value = (tag & 7) == 0 ? $"{fields.ReadUInt64()}" : $"{{{Decode([.. fields.ReadBytes()])}}}";
                text.Append($"{tag >> 3}:{value},");
            }

            return isText ? Encoding.UTF8.GetString(bytes) : text.ToString();
        }
        catch (InvalidProtocolBufferException)
        {
            return Convert.ToHexString(bytes);
        }
    }
}
