using EtcdNet.Storage.Etcd;
using EtcdNet.Storage.Tests.Support;
using EtcdNet.Testing;

namespace EtcdNet.Storage.Tests;

/// <summary>Tests that a removed member's data is set aside completely, wherever that is interrupted.</summary>
public sealed class RemovedMemberDataTests
{
    private const string Root = "/data";

    [Theory]
    [InlineData(null)]
    [InlineData("/logs/log")]
    [InlineData("/data/wal")]
    public void After_a_crash_at_any_step_the_old_files_are_kept_and_a_new_member_starts(string? log)
    {
        var location = new MemberLocation(Root, log);
        int resumed = 0;
        for ((int seed, bool hasCrashed) = (0, true); hasCrashed; seed++)
        {
            var disk = new SimDisk();
            Start(disk, log).Dispose();
            disk.Crash(new Random(seed));
            string[] before = [.. Contents(disk)];
            int steps = seed / 4;
            disk.BeforeChange = (_, _) => steps = steps > 0 ? steps - 1 : throw new IOException("the machine is off");
            hasCrashed = Record.Exception(() => RemovedMemberData.SetAside(disk, location)) is not null;
            disk.Crash(new Random(seed));

            resumed += RemovedMemberData.Resume(disk, location) is null ? 0 : 1;
            if (location.HasMember(disk))
                RemovedMemberData.SetAside(disk, location);

            Assert.Empty(before.Except(Contents(disk)));
            Assert.False(location.HasMember(disk));
            Start(disk, log).Dispose();
        }
        Assert.InRange(resumed, 4, int.MaxValue);
    }

    [Fact]
    public void Data_in_use_stays_and_earlier_data_is_not_replaced()
    {
        var disk = new SimDisk();
        var location = new MemberLocation(Root, null);
        using (Start(disk, null))
            Assert.Throws<DataDirectoryException>(() => RemovedMemberData.SetAside(disk, location));
        string first = RemovedMemberData.SetAside(disk, location);
        Start(disk, null).Dispose();

        Assert.NotEqual(first, RemovedMemberData.SetAside(disk, location));
        Assert.True(disk.FileExists($"{first}/format"));
    }

    private static IEnumerable<string> Contents(SimDisk disk) =>
        disk.Files().Select(path => Path.GetFileName(path) + Convert.ToBase64String(disk.Bytes(path)));

    private static MemberFiles Start(SimDisk disk, string? log)
    {
        MemberFiles files = MemberFiles.Open(disk, Root, ToyMember.SimOptions with { LogDirectory = log });
        Assert.True(files.IsNew);
        files.Start(ToyMember.Identity, static (_, _) => { });
        return files;
    }
}
