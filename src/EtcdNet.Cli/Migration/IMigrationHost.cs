using EtcdNet.Operations.Diagnostics;
using EtcdNet.Storage.WriteAhead;

namespace EtcdNet.Cli.Migration;

/// <summary>
/// The local member's files and process. Programs are named by the constants of <see cref="MigrationGoal"/>.
/// </summary>
internal interface IMigrationHost
{
    /// <summary>Returns the program whose format the data has.</summary>
    string ReadFormat();

    /// <summary>Returns the member and cluster IDs in the data.</summary>
    WalMetadata ReadIdentity();

    /// <summary>Returns whether a process has locked the data.</summary>
    bool IsInUse();

    /// <summary>Throws if a conversion is certain to fail.</summary>
    void RejectUnconvertible();

    /// <summary>Checks the services and the free space while the member runs.</summary>
    Task<HostFindings> InspectAsync(MigrationGoal goal, MemberReport local, Version? clusterVersion);

    /// <summary>From now on, keeps EtcdNet from starting in the member's place with other data.</summary>
    void RaiseFence(MigrationJournal journal);

    /// <summary>Returns and forgets why the fence has kept a server from starting; null if it has not.</summary>
    string? TakeRefusal();

    /// <summary>Finishes or discards an interrupted conversion, so that one of the programs can start.</summary>
    void ResolveConversions();

    /// <summary>Converts the current data in place. It fails if the data is in use.</summary>
    void ConvertTo(string program);

    /// <summary>Returns the journal, or null if there is none.</summary>
    MigrationJournal? ReadJournal();

    /// <summary>Replaces the journal atomically and durably.</summary>
    void WriteJournal(MigrationJournal journal);

    /// <summary>Runs the operator's stop command, and returns why it failed, or null.</summary>
    Task<string?> StopAsync(string program);

    /// <summary>Runs the operator's start command, and returns why it failed, or null. Aborting kills it.</summary>
    Task<string?> StartAsync(string program, CancellationToken abort);
}
