using EtcdNet.Cli.Migration;
using EtcdNet.Testing;

namespace EtcdNet.Host.Tests.Migration;

/// <summary>Tests the encoding of the journal.</summary>
public sealed class MigrationJournalTests
{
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
