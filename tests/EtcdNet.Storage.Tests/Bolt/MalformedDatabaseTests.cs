using System.Text;
using EtcdNet.Protocol.Authpb;
using EtcdNet.Protocol.Mvccpb;
using EtcdNet.StateMachine.Mvcc;
using EtcdNet.Storage.Bolt;
using EtcdNet.Storage.Tests.Support;
using Google.Protobuf;

namespace EtcdNet.Storage.Tests.Bolt;

/// <summary>A well-formed bbolt file with rows that etcd never writes fails verification with a reason.</summary>
public sealed class MalformedDatabaseTests
{
    [Theory]
    [InlineData(2, 0, 3, 1, "out of range")]
    [InlineData(2, 0, 2, 1L << 46, "out of range")]
    [InlineData(2, 1 << 30, 2, 1, "out of range")]
    [InlineData(1L << 50, 0, 2, 1, "exceeds")]
    public void A_record_with_impossible_numbers(long main, int sub, long created, long version, string expected) =>
        AssertProblem(expected, "key", Record(new Revision(main, sub), created, version, isTombstone: false));

    [Fact]
    public void A_revision_that_is_both_a_put_and_a_tombstone() => AssertProblem(
        "occurs twice", "key",
        Record(new Revision(2, 0), 2, 1, isTombstone: false), Record(new Revision(2, 0), 0, 0, isTombstone: true));

    [Fact]
    public void A_compaction_beyond_the_highest_revision() => AssertProblem(
        "exceeds", "meta", Row("scheduledCompactRev", KeyRows.Name(new(long.MaxValue, 0), isTombstone: false)));

    [Theory]
    [InlineData("")]
    [InlineData("root")]
    public void A_user_or_role_whose_name_is_not_its_key(string text)
    {
        ByteString name = ByteString.CopyFromUtf8(text);
        AssertProblem("does not match its key", "authUsers", Row("bob", new User { Name = name }.ToByteArray()));
        AssertProblem("does not match its key", "authRoles", Row("bob", new Role { Name = name }.ToByteArray()));
    }

    private static BoltPair Row(string key, byte[] value) => new(Encoding.UTF8.GetBytes(key), value);

    private static BoltPair Record(Revision revision, long created, long version, bool isTombstone)
    {
        var pair = new KeyValue
        {
            Key = ByteString.CopyFromUtf8("a"),
            CreateRevision = created,
            ModRevision = revision.Main,
            Version = version,
        };
        return new BoltPair(KeyRows.Name(revision, isTombstone), pair.ToByteArray());
    }

    private static void AssertProblem(string expected, string bucket, params BoltPair[] rows)
    {
        using var directory = new TempDirectory();
        string path = Path.Combine(directory.Path, "db");
        string[] names = [.. new[] { "key", "meta", bucket }.Distinct()];
        File.WriteAllBytes(
            path, RandomBolt.Write([.. names.Select(name => new BoltBucket(name, name == bucket ? rows : []))]));
        using var file = SnapshotFile.Open(path);

        string problem = Assert.Single(SnapshotCheck.Run(file, needsChecksum: false));

        Assert.Contains(expected, problem, StringComparison.Ordinal);
    }
}
