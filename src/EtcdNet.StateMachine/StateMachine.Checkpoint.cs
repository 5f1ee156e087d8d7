using EtcdNet.Memory;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Auth;
using EtcdNet.StateMachine.Cluster;
using EtcdNet.StateMachine.Mvcc;
using Google.Protobuf;

namespace EtcdNet.StateMachine;

/// <summary>Captures the state for a checkpoint and restores it from one.</summary>
public sealed partial class StateMachine
{
    /// <summary>Captures all state except the records. Call it on the applier thread, outside a batch.</summary>
    public StateImage Capture()
    {
        Invariant.Check(!_inBatch && Store.IsPublished);
        return new StateImage(
            _index, _term, Store.WorkingRevision, Math.Max(0, Store.WorkingCompactRevision), Compactor.FinishedRevision,
            Store.RecordCount, Store.RecordCrcSum, CaptureSmallState(V2.Capture()))
        {
            ReleasedBytes = Compactor.PassBytes,
        };
    }

    /// <summary>
    /// Loads a new state machine from a checkpoint. The records may arrive in any order and may include duplicates and
    /// dead records. The count and checksum sum of the live records must match the checkpoint.
    /// </summary>
    /// <exception cref="StateCorruptedException">
    /// The records do not match. The state machine must not be used afterwards.
    /// </exception>
    /// <exception cref="BackendCorruptedException">A record is corrupted.</exception>
    public void Restore(StateImage image, IRecordSource records)
    {
        SmallState small = RestoreSmallState(image);
        Store.Load(image, small.CompactRevision, records);
        Settle(image, small);
    }

    /// <summary>
    /// Loads a new state machine from an etcd database, in which each record appears once. The image's record count and
    /// checksum sum are ignored; <see cref="Capture"/> returns the correct values afterwards.
    /// </summary>
    /// <exception cref="StateCorruptedException">
    /// The state is inconsistent. The state machine must not be used afterwards.
    /// </exception>
    /// <exception cref="BackendCorruptedException">A record is corrupted.</exception>
    public void Import(StateImage image, IRecordSource records)
    {
        SmallState small = RestoreSmallState(image);
        Store.Import(image, small.CompactRevision, records);
        Settle(image, small);
    }

    private SmallState RestoreSmallState(StateImage image)
    {
        Invariant.Check(_index == 0 && Store.WorkingRevision == 1 && Store.LiveKeys == 0);
        SmallState small = ParseSmallState(image.SmallState);
        if (Math.Max(0, small.CompactRevision) != image.CompactRevision)
            throw new StateCorruptedException(
                $"compact revision is {image.CompactRevision} in the image but {small.CompactRevision} in SmallState");
        foreach (Protocol.Leasepb.Lease lease in small.Leases)
            Leases.Restore(lease.ID, lease.TTL, lease.RemainingTTL);
        foreach (AlarmMember alarm in small.Alarms)
            Alarms.Activate(alarm.MemberID, alarm.Alarm);
        if (small.Auth is { } auth)
            Auth.Adopt(AuthCodec.Read(auth));
        Members.Restore(small.Members.Select(MemberCodec.Read), small.RemovedMembers);
        Members.SetClusterVersion(small.ClusterVersion);
        Members.SetDowngrade(small.Downgrade is { Enabled: true } downgrade ? downgrade.TargetVersion : null);
        V2.Restore(small.V2);
        return small;
    }

    private void Settle(StateImage image, SmallState small)
    {
        Compactor.Reset(image.FinishedCompactRevision);
        _confState = small.ConfState.Memory;
        _index = image.AppliedIndex;
        _term = image.AppliedTerm;
        Volatile.Write(ref _publishedIndex, _index);
    }

    private byte[] CaptureSmallState(V2Image? v2)
    {
        var small = new SmallState
        {
            CompactRevision = Store.WorkingCompactRevision,
            ClusterVersion = Members.ClusterVersion,
            ConfState = ByteString.CopyFrom(_confState.Span),
            Auth = AuthCodec.Write(Auth.View),
            V2 = v2,
        };
        small.Leases.AddRange(
            from lease in Leases.Snapshot()
            orderby lease.Id
            select new Protocol.Leasepb.Lease { ID = lease.Id, TTL = lease.Ttl, RemainingTTL = lease.RemainingTtl });
        small.Alarms.AddRange(Alarms.Get(AlarmType.None));
        small.Members.AddRange(Members.Members.Select(MemberCodec.Write));
        small.RemovedMembers.AddRange(Members.Removed);
        if (Members.DowngradeTarget is { } target)
            small.Downgrade = new DowngradeInfo { Enabled = true, TargetVersion = target };
        return LargeObjects.Create(small.CalculateSize(), small, static message => message.ToByteArray());
    }

    private static SmallState ParseSmallState(ReadOnlyMemory<byte> bytes)
    {
        try
        {
            return SmallState.Parser.ParseFrom(bytes.Span);
        }
        catch (InvalidProtocolBufferException error)
        {
            throw new StateCorruptedException($"small state: {error.Message}");
        }
    }
}
