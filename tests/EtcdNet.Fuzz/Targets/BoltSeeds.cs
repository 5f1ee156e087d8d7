using System.Text;
using EtcdNet.Protocol.Authpb;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Mvccpb;
using EtcdNet.StateMachine.Mvcc;
using EtcdNet.Storage.Bolt;
using Google.Protobuf;

namespace EtcdNet.Fuzz.Targets;

/// <summary>The contents of etcd databases, as sequences of bucket, key and value.</summary>
internal static class BoltSeeds
{
    private static readonly ByteString s_name = ByteString.CopyFromUtf8("root");

    /// <summary>A small database that uses every bucket.</summary>
    public static byte[][] Rows() =>
    [
        .. Row("meta", "consistent_index", KeyRows.BigEndian(9)),
        .. Row("meta", "term", KeyRows.BigEndian(2)),
        .. Row("meta", "storageVersion", Text("3.6.0")),
        .. Row("meta", "confState", Text("""{"voters":[10],"learners":[2],"auto_leave":false}""")),
        .. Row("meta", "scheduledCompactRev", KeyRows.Name(new Revision(2, 0), isTombstone: false)),
        .. Row("meta", "finishedCompactRev", KeyRows.Name(new Revision(2, 0), isTombstone: false)),
        .. Row("cluster", "clusterVersion", Text("3.6.0")),
        .. Row("cluster", "downgrade", Text("""{"target-version":"3.5.0","enabled":true}""")),
        .. Row("members", "a", Text("""{"id":10,"peerURLs":["http://a:1"],"name":"a","clientURLs":["http://a:2"]}""")),
        .. Row("members", "2", Text("""{"id":2,"peerURLs":["http://b:1"],"isLearner":true}""")),
        .. Row("members_removed", "3", Text("removed")),
        .. Row("auth", "authEnabled", [1]),
        .. Row("auth", "authRevision", KeyRows.BigEndian(4)),
        .. Row("authUsers", "root", new User { Name = s_name, Password = s_name, Roles = { "root" } }.ToByteArray()),
        .. Row("authRoles", "root", Role("root")),
        .. Row("authRoles", "roos", Role("roos")),
        Text("alarm"), new AlarmMember { MemberID = 10, Alarm = AlarmType.Nospace }.ToByteArray(), [],
        Text("lease"), KeyRows.BigEndian(7), new Protocol.Leasepb.Lease { ID = 7, TTL = 60 }.ToByteArray(),
        .. Put("a", revision: 2, created: 2, valueBytes: 1),
        .. Put("a", revision: 3, created: 2, valueBytes: 1),
        Text("key"), KeyRows.Name(new Revision(4, 0), isTombstone: true),
        new KeyValue { Key = ByteString.CopyFromUtf8("a") }.ToByteArray(),
        .. Put("b", revision: 5, created: 5, valueBytes: 1),
    ];

    /// <summary>A database whose keys need a branch page and overflow pages. The values are zeros.</summary>
    public static byte[][] RowsWithBranchAndOverflowPages() =>
    [
        .. Row("meta", "consistent_index", KeyRows.BigEndian(9)),
        .. Enumerable.Range(2, 5).SelectMany(static i => Put($"k{i}", i, i, valueBytes: i == 4 ? 4500 : 900, lease: 0)),
    ];

    private static byte[] Role(string name) => new Role
    {
        Name = ByteString.CopyFromUtf8(name),
        KeyPermission = { new Permission { Key = ByteString.CopyFromUtf8("a"), RangeEnd = s_name } },
    }.ToByteArray();

    private static byte[][] Put(string key, long revision, long created, int valueBytes, long lease = 7) =>
    [
        Text("key"),
        KeyRows.Name(new Revision(revision, 0), isTombstone: false),
        new KeyValue
        {
            Key = ByteString.CopyFromUtf8(key),
            CreateRevision = created,
            ModRevision = revision,
            Version = revision - created + 1,
            Value = ByteString.CopyFrom(new byte[valueBytes]),
            Lease = lease,
        }.ToByteArray(),
    ];

    private static byte[][] Row(string bucket, string key, byte[] value) => [Text(bucket), Text(key), value];

    private static byte[] Text(string text) => Encoding.UTF8.GetBytes(text);
}
