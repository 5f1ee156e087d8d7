namespace EtcdNet.Cli.Migration;

/// <summary>What the operator wants the members to run.</summary>
/// <param name="Target"><see cref="Etcd"/> or <see cref="EtcdNet"/>.</param>
internal sealed record MigrationGoal(string Target)
{
    /// <summary>The name of etcd in flags, the journal and the environment of commands.</summary>
    public const string Etcd = "etcd";

    /// <summary>The name of EtcdNet in flags, the journal and the environment of commands.</summary>
    public const string EtcdNet = "etcdnet";

    /// <summary>The program that members run before the migration.</summary>
    public string Source => Target == Etcd ? EtcdNet : Etcd;

    /// <summary>The major and minor version of the etcd that will be started; null if it is not given.</summary>
    public Version? EtcdRelease { get; init; }

    /// <summary>Whether the server runs with <c>--enable-v2</c>.</summary>
    public bool EnableV2 { get; init; }
}
