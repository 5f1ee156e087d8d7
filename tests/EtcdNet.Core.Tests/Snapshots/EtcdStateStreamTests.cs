using EtcdNet.Core.Calls;
using EtcdNet.Core.Consensus.Snapshots;
using EtcdNet.Core.Persistence;
using EtcdNet.Core.Tests.Damage;
using EtcdNet.Core.Wiring;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Raft;
using EtcdNet.StateMachine;
using EtcdNet.StateMachine.Cluster;
using EtcdNet.Storage.Disk;
using EtcdNet.Testing;
using Google.Protobuf;
using Serilog.Core;
using Member = EtcdNet.StateMachine.Cluster.Member;

namespace EtcdNet.Core.Tests.Snapshots;

/// <summary>Tests which snapshots from an etcd leader a member installs or rejects.</summary>
public sealed class EtcdStateStreamTests(ITestOutputHelper output) : IAsyncLifetime
{
    private const string Store = "/data/member/store";
    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(60);

    private readonly SimDisk _disk = new();
    private MemberStorage _storage = null!;
    private StateImage _expected = null!;
    private Snapshot _message = null!;
    private byte[] _database = null!;

    public async ValueTask InitializeAsync()
    {
        var leader = new SimDisk();
        await LiveAsync(leader, FillAsync);
        await LiveAsync(_disk, static _ => Task.CompletedTask);
        using (MemberStorage sender = MemberStorage.Open(MemberYard.Options, leader, TimeProvider.System, Logger.None, null))
        using (IOutgoingSnapshot sent = sender.Capture(sender.Configuration)!)
        using (EtcdSnapshot etcd = sent.ToEtcd(CancellationToken.None))
        {
            var stream = new MemoryStream();
            etcd.WriteTo(stream);
            _expected = sender.Machine.Capture();
            _message = new Snapshot(sent.Metadata, etcd.V2Store);
            _database = stream.ToArray();
        }

        _storage = MemberStorage.Open(MemberYard.Options, _disk, TimeProvider.System, Logger.None, null);
    }

    public ValueTask DisposeAsync()
    {
        _storage.Dispose();
        return ValueTask.CompletedTask;
    }

    [Fact]
    public void It_becomes_the_state_of_this_member()
    {
        IReceivedState received = Receive(_message, _database);
        Assert.Equal((_message.Metadata.Index, _message.Metadata.ConfState), (received.Id.Index, received.Configuration));
        Assert.DoesNotContain(_disk.Files(), static path => path.EndsWith(DiskExtensions.TemporarySuffix, StringComparison.Ordinal));
        received.MakeDurable();
        received.Install();
        StateImage taken = _storage.Machine.Capture();
        // The cluster version is 3.6, so the sender has no v2 store that could be trusted.
        var expected = Protocol.Etcdnetpb.SmallState.Parser.ParseFrom(_expected.SmallState.Span);
        expected.V2 = new Protocol.Etcdnetpb.V2Image { Unknown = true };
        Assert.Equal(expected.ToByteArray(), taken.SmallState.ToArray());
        Assert.Equal(_expected with { SmallState = default, ReleasedBytes = 0 }, taken with { SmallState = default, ReleasedBytes = 0 });
    }

    [Theory]
    [InlineData(-1, 0)]
    [InlineData(1, 0)]
    [InlineData(0, 1)]
    public void A_database_of_another_entry_than_announced_is_refused(int entries, int terms)
    {
        SnapshotMetadata right = _message.Metadata;
        SnapshotMetadata wrong = right with { Index = (ulong)((long)right.Index + entries), Term = right.Term + (ulong)terms };
        var error = Assert.Throws<InvalidDataException>(() => Receive(_message with { Metadata = wrong }, _database));
        Assert.Equal($"the database is at entry {right.Term}/{right.Index}, but the message announces {wrong.Term}/{wrong.Index}", error.Message);
    }

    [Fact]
    public void A_database_of_a_later_release_is_refused()
    {
        int at = _database.AsSpan().IndexOf("storageVersion3.6.0"u8);
        "storageVersion3.8.0"u8.CopyTo(_database.AsSpan(at));
        var error = Assert.Throws<InvalidDataException>(() => Receive(_message, _database));
        Assert.Equal("the database is from etcd 3.8.0, but this member supports up to 3.7.0", error.Message);
    }

    [Fact]
    public void The_members_are_those_of_the_message()
    {
        const string members = """
            {"Root":{"Children":{"0":{"Children":{
              "members":{"Children":{
                "a":{"Children":{"raftAttributes":{"Value":"{\"peerURLs\":[\"http://a:2380\"]}"},"attributes":{"Value":"{\"name\":\"a\",\"clientURLs\":[\"http://a:2379\"]}"}}},
                "b":{"Children":{"raftAttributes":{"Value":"{\"peerURLs\":[\"http://b:2380\"],\"isLearner\":true}"}}}}},
              "removed_members":{"Children":{"c":{"Value":""}}},
              "version":{"Value":"3.5.0"}}}}}}
            """;
        // Raft knows that b was promoted.
        var metadata = _message.Metadata with { ConfState = new ConfState { Voters = [0xa, 0xb] } };
        Install(new Snapshot(metadata, System.Text.Encoding.UTF8.GetBytes(members)));
        MembershipStore taken = _storage.Machine.Members;
        Assert.Equal(["a http://a:2380 a http://a:2379 False", "b http://b:2380   False"], taken.Members.Select(Text));
        Assert.Equal((0xcul, "3.5.0"), (Assert.Single(taken.Removed), taken.ClusterVersion));
    }

    [Fact]
    public void Without_any_in_the_message_the_members_are_those_of_the_database()
    {
        Install(_message with { Data = default });
        MembershipStore taken = _storage.Machine.Members;
        Assert.Equal(["m http://127.0.0.1:2380"], taken.Members.Select(static member => $"{member.Name} {member.PeerUrls[0]}"));
        Assert.Equal(("3.6.0", 0), (taken.ClusterVersion, taken.Removed.Count));
    }

    [Fact]
    public void What_is_damaged_or_breaks_off_leaves_no_trace()
    {
        int seed = TestSeed.Next();
        int rounds = Soak.Size("ETCDNET_DAMAGE_ROUNDS", 90, soak: 900);
        output.WriteLine($"seed {seed}, {rounds} rounds");
        var random = new Random(seed);
        string before = StateDump.Of(_storage.Machine);
        int refused = 0;
        for (int round = 0; round < rounds; round++)
        {
            try
            {
                Receive(_message, Damage(round % 3, random)).Abandon();
            }
            catch (Exception error) when (error is InvalidDataException or EndOfStreamException)
            {
                refused++;
            }
        }

        // Truncation is always detected. A changed value is detected only if it conflicts with other values.
        output.WriteLine($"{refused} refused");
        Assert.InRange(refused, rounds / 2, rounds - 1);
        Assert.True(SpinWait.SpinUntil(() => _disk.List(Store).Count == 1, s_limit), string.Join(' ', _disk.Files()));
        Assert.Equal(before, StateDump.Of(_storage.Machine));
        Install(_message);
    }

    [Fact]
    public void A_disk_without_room_is_named_before_it_is_full()
    {
        long free = 10 << 20;
        _disk.FreeIn = _ => free - _disk.Files().Where(static path => path.EndsWith(".tmp", StringComparison.Ordinal)).Sum(path => _disk.Bytes(path).LongLength);
        using var large = new MemoryStream([.. _database, .. new byte[8 << 20]]);
        IOException error = Assert.Throws<IOException>(() => _storage.Receive(_message, large));
        Assert.StartsWith("not enough disk space for the leader's snapshot: /data", error.Message, StringComparison.Ordinal);
        Assert.InRange(large.Position, 1 << 20, 4 << 20);
        Assert.Null(_disk.StoppedBy);
        Assert.Single(_disk.List(Store));
        _disk.FreeIn = null;
        Install(_message);
    }

    [Fact]
    public void A_crash_while_it_comes_leaves_files_that_the_next_start_removes()
    {
        var crashed = new SimDisk();
        Assert.Throws<IOException>(() => _storage.Receive(_message, new BreakingStream(_database, () =>
        {
            crashed = _disk.Clone();
            throw new IOException("killed");
        })));
        Assert.Equal(2, crashed.List(Store).Count);
        using MemberStorage next = MemberStorage.Open(MemberYard.Options, crashed, TimeProvider.System, Logger.None, null);
        Assert.Single(crashed.List(Store));
    }

    private static async Task LiveAsync(SimDisk disk, Func<MemberServices, Task> live)
    {
        await using RunningMember member = RunningMember.Open(MemberYard.Options, disk, static error => Assert.Fail(error.ToString()), TimeProvider.System, Logger.None);
        await member.StartAsync(CancellationToken.None).WaitAsync(s_limit);
        await live(member.Services);
    }

    private static async Task FillAsync(MemberServices services)
    {
        var call = new CallContext();
        await services.Lease.LeaseGrantAsync(new LeaseGrantRequest { ID = 7, TTL = 1_000_000 }, call);
        await services.Auth.UserAddAsync(new AuthUserAddRequest { Name = "bob", Options = new Protocol.Authpb.UserAddOptions { NoPassword = true } }, call);
        for (int i = 0; i < 300; i++)
        {
            var put = new PutRequest { Key = ByteString.CopyFromUtf8($"k{i % 50}"), Value = ByteString.CopyFrom(new byte[i * 10]), Lease = i % 5 == 0 ? 7 : 0 };
            await services.Kv.PutAsync(put, call);
        }
        await services.Kv.DeleteRangeAsync(new DeleteRangeRequest { Key = ByteString.CopyFromUtf8("k3") }, call);
        await services.Kv.CompactAsync(new CompactionRequest { Revision = 150, Physical = true }, call);
    }

    private byte[] Damage(int kind, Random random)
    {
        if (kind == 0)
            return _database[..random.Next(_database.Length)];
        byte[] bytes = [.. _database];
        // The structural fields are at the start of a page.
        int at = kind == 1 ? (random.Next(2, bytes.Length / 4096) * 4096) + random.Next(64) : random.Next(bytes.Length);
        bytes[at] ^= (byte)(1 << random.Next(8));
        return bytes;
    }

    private IReceivedState Receive(Snapshot message, byte[] bytes)
    {
        using var stream = new MemoryStream(bytes);
        return _storage.Receive(message, stream);
    }

    private void Install(Snapshot message)
    {
        IReceivedState received = Receive(message, _database);
        received.MakeDurable();
        received.Install();
    }

    private static string Text(Member member) =>
        $"{member.Id:x} {string.Join(',', member.PeerUrls)} {member.Name} {string.Join(',', member.ClientUrls)} {member.IsLearner}";

    /// <summary>A stream that runs an action on each read past its midpoint.</summary>
    private sealed class BreakingStream(byte[] bytes, Action inTheMiddle) : MemoryStream(bytes)
    {
        public override int Read(byte[] buffer, int offset, int count)
        {
            if (Position > Length / 2)
                inTheMiddle();
            return base.Read(buffer, offset, Math.Min(count, (int)(Length / 2) + 1));
        }
    }
}
