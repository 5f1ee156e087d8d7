using EtcdNet.Configuration;
using EtcdNet.Configuration.Flags;

namespace EtcdNet.Cli.Commands;

/// <summary>Suggests what to type instead of an unknown first word.</summary>
internal static class CommandSuggestion
{
    private const string StartServer = ". To start a server, run etcdnet without a command.";

    /// <summary>Returns a sentence to append to the error; empty if nothing is close.</summary>
    public static string For(string word, IEnumerable<string> firstWords)
    {
        if (word is "etcd" or "etcdnet" or "run" or "serve" or "server" or "start")
            return StartServer;
        if (word is "grpc-proxy" or "gateway")
            return $". EtcdNet has no {word}; run that command of etcd's own executable in front of EtcdNet.";
        if (word is "make-mirror")
            return $". EtcdNet has no {word}; that command of etcd's own etcdctl works with EtcdNet.";
        string? name = word switch
        {
            "set" => "put",
            "compact" => "compaction",
            "delete" or "remove" or "rm" => "del",
            "list" => "ls",
            "backup" => "snapshot save",
            _ => CommandTable.All
                .FirstOrDefault(command => command.Name.EndsWith($" {word}", StringComparison.Ordinal))?.Name,
        };
        if (name is null && FlagTable.ByName.ContainsKey(word.Split('=')[0]))
            name = $"--{word.Split('=')[0]}";
        name ??= DidYouMean.Find(word, firstWords);
        return name is null ? "" : $". Did you mean etcdnet {name}?";
    }
}
