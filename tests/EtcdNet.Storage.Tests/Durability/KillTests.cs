using System.Diagnostics;
using System.Globalization;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Tests.Support;
using EtcdNet.Testing;
using Google.Protobuf;

namespace EtcdNet.Storage.Tests.Durability;

/// <summary>Tests that <c>kill -9</c> at any moment loses no acknowledged entry.</summary>
public sealed class KillTests(ITestOutputHelper output)
{
    [Theory]
    [MemberData(nameof(RealDisk.Kinds), MemberType = typeof(RealDisk))]
    public void Acknowledged_entries_survive_kill_after_kill(DiskKind kind)
    {
        using var temp = new TempDirectory();
        string directory = Path.Combine(temp.Path, "data");
        int seed = TestSeed.Next();
        output.WriteLine($"seed {seed}");
        var random = new Random(seed);
        ulong acknowledged = 0;
        for (int round = 0; round < 6; round++)
        {
            ulong before = acknowledged;
            acknowledged = RunAndKill(kind, directory, random.Next(1, 60), nameof(ToyMember));
            Assert.True(acknowledged >= before, $"round {round}: {acknowledged} after {before}");
        }

        using var member = new ToyMember(kind.Create(), directory, ToyMember.KillOptions);
        member.AssertComplete(acknowledged, 2000);
    }

    [Theory]
    [MemberData(nameof(RealDisk.Kinds), MemberType = typeof(RealDisk))]
    public void Acknowledged_keys_survive_kills_while_the_index_is_saved(DiskKind kind)
    {
        using var temp = new TempDirectory();
        string directory = Path.Combine(temp.Path, "data");
        int seed = TestSeed.Next();
        output.WriteLine($"seed {seed}");
        var random = new Random(seed);
        for (int round = 0, fromSavedIndex = 0; fromSavedIndex < 3; round++)
        {
            Assert.True(round < 30, "the saved index is not used");
            ulong acknowledged = RunAndKill(kind, directory, random.Next(8, 30), nameof(Life));
            using var member = new Life(kind.Create(), directory: directory);
            Assert.True(member.LastIndex >= acknowledged);
            var model = new VersionList();
            for (ulong index = 1; index <= member.LastIndex; index++)
                model.Apply(RequestAt(index));
            Assert.Equal(model.Dump(model.Revision), member.Dump(0));
            Assert.Equal(model.History(), member.History());
            fromSavedIndex += member.UsedSavedIndex ? 1 : 0;
        }
    }

    internal static InternalRaftRequest RequestAt(ulong index)
    {
        ByteString key = ByteString.CopyFromUtf8($"{index % 11}".PadRight(1 + (int)(index % 2 * 20_000)));
        return (index % 7) switch
        {
            0 => new() { Compaction = new CompactionRequest { Revision = (long)index / 2 } },
            3 => new() { DeleteRange = new DeleteRangeRequest { Key = key } },
            _ => new() { Put = new PutRequest { Key = key, Value = ByteString.CopyFromUtf8($"{index}") } },
        };
    }

    // Returns the last index that the child process reported before it was killed.
    private static ulong RunAndKill(DiskKind kind, string directory, int reports, string member)
    {
        var start = new ProcessStartInfo("dotnet") { RedirectStandardOutput = true };
        start.ArgumentList.Add(typeof(KillTests).Assembly.Location);
        start.ArgumentList.Add(Program.Writer);
        start.ArgumentList.Add(directory);
        start.ArgumentList.Add(kind.ToString());
        start.ArgumentList.Add(member);
        using Process child = Process.Start(start)!;
        ulong last = 0;
        try
        {
            for (int i = 0; i <= reports; i++)
                last = ulong.Parse(child.StandardOutput.ReadLine() ?? throw new InvalidOperationException("the child ended by itself"), CultureInfo.InvariantCulture);
        }
        finally
        {
            child.Kill();
        }

        while (child.StandardOutput.ReadLine() is { } line)
        {
            if (ulong.TryParse(line, out ulong more))
                last = Math.Max(last, more);
        }

        child.WaitForExit();
        return last;
    }
}
