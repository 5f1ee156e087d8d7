using EtcdNet.Configuration.Options;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Etcd;

namespace EtcdNet.Cli.ConfigCheck;

/// <summary>Finds users and roles for which the import of etcd's data directory would be refused.</summary>
internal static class ImportChecks
{
    public static IEnumerable<Finding> Find(EtcdOptions options)
    {
        if (EtcdMemberFiles.FindAuthProblem(FileDisk.Create(), options.DataDir) is { } problem)
            yield return Finding.Error($"etcd's data cannot be imported: {problem}");
    }
}
