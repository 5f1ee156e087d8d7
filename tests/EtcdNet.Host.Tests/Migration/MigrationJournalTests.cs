using System.Text;
using EtcdNet.Cli.Migration;
using EtcdNet.Testing;

namespace EtcdNet.Host.Tests.Migration;

/// <summary>Tests the encoding of the journal.</summary>
public sealed class MigrationJournalTests
{
    [Fact]
    public void The_field_names_are_stable_and_the_later_fields_are_optional()
    {
        const string Required =
            """{"member_id":1,"cluster_id":2,"target":"t","step":"s","backup":"b","etcd_version":"v","endpoints":[]""";
        const string Optional = ""","own_urls":["u"],"ports":[3],"left_cluster":true,"ran_on_other_data":true}""";

        MigrationJournal old = MigrationJournal.Decode(Encoding.UTF8.GetBytes(Required + "}"));

        Assert.Empty(old.OwnUrls);
        Assert.Empty(old.Ports);
        Assert.Equal(
            Required + Optional,
            Encoding.UTF8.GetString(MigrationJournal.Decode(Encoding.UTF8.GetBytes(Required + Optional)).Encode()));
        Assert.Throws<InvalidDataException>(() => MigrationJournal.Decode("{}"u8.ToArray()));
    }

    [Fact]
    public void A_journal_survives_encoding_and_a_truncated_one_is_rejected()
    {
        var random = new Random(TestSeed.Next());
        for (int round = 0; round < 100; round++)
        {
            var journal = new MigrationJournal(ulong.MaxValue - (ulong)round, (ulong)random.Next(), Text(), Text())
            {
                Backup = Text(),
                EtcdRelease = Text(),
                Endpoints = [Text(), Text()],
                HasRunOnOtherData = round % 2 == 0,
                HasLeftCluster = round % 3 == 0,
                OwnUrls = [Text()],
                Ports = [random.Next(), -1],
            };
            byte[] bytes = journal.Encode();
            MigrationJournal read = MigrationJournal.Decode(bytes);
            Assert.Equal(journal.Endpoints, read.Endpoints);
            Assert.Equal(journal.OwnUrls, read.OwnUrls);
            Assert.Equal(journal.Ports, read.Ports);
            Assert.Equal(
                journal, read with { Endpoints = journal.Endpoints, OwnUrls = journal.OwnUrls, Ports = journal.Ports });
            Assert.Throws<InvalidDataException>(() => MigrationJournal.Decode(bytes[..random.Next(bytes.Length)]));
        }

        string Text() => new(random.GetItems("ab\"\\\n{},é".AsSpan(), random.Next(8)));
    }
}
