using EtcdNet.Core;
using EtcdNet.Core.Options;
using EtcdNet.Hosting.Joining;
using EtcdNet.Storage.Progress;
using Prometheus;

namespace EtcdNet.Hosting;

/// <summary>
/// Decides how a member gets into its cluster: by etcd's flags (<see cref="Bootstrap"/>) or with
/// <c>--etcdnet-join</c> (<see cref="AutomaticJoin"/>). The defaults describe a process that runs only one member.
/// </summary>
internal interface IStartupMode
{
    /// <summary>Whether the process keeps running when its member is removed from the cluster.</summary>
    bool OutlivesRemoval => false;

    /// <summary>Whether to prepare another member, because the last one lost its membership or must wait.</summary>
    bool Continues => false;

    /// <summary>Waits until a member can start. The listen addresses are not bound yet, so it may serve them.</summary>
    Task WaitAsync(IMemberHost owner, ProgressMeter progress) => Task.CompletedTask;

    /// <summary>Returns the options to open the member with. The listen addresses are bound by now.</summary>
    Task<MemberOptions> PrepareAsync(CancellationToken cancellation);

    /// <summary>Makes room for a new member if the stored one was removed. False if the operator must do so.</summary>
    bool TrySetDataAside() => false;

    /// <summary>Returns whether an opened member may start.</summary>
    Task<bool> MayStartAsync(RunningMember member, CancellationToken cancellation) => Task.FromResult(true);

    /// <summary>Creates the member's part of the join protocol; null if it does not take part.</summary>
    JoinedMember? Attach(RunningMember member, CollectorRegistry registry) => null;
}
