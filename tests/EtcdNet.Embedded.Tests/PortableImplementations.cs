namespace EtcdNet.Embedded.Tests;

/// <summary>
/// Makes members use the disk, the thread parking and the port reservation of Windows and macOS. The switch applies to
/// the process, which is safe because the tests of this assembly run one at a time.
/// </summary>
public sealed class PortableImplementations : IDisposable
{
    private const string Switch = "EtcdNet.DisableLinuxCalls";

    public PortableImplementations() => AppContext.SetSwitch(Switch, true);

    public void Dispose() => AppContext.SetSwitch(Switch, false);
}

public sealed class NativeMemberTests : EtcdMemberTests;

public sealed class PortableMemberTests : EtcdMemberTests, IClassFixture<PortableImplementations>
{
    /// <summary>Only the portable disk opens files through .NET, which takes a shared lock on them.</summary>
    [Fact]
    public async Task The_member_uses_the_portable_disk()
    {
        await using EtcdMember member = await EtcdMember.StartAsync();
        string mark = Path.Combine(member.DataDirectory, "member", "wal", "synced");
        Assert.Throws<IOException>(() => File.Open(mark, FileMode.Open, FileAccess.Read, FileShare.None));
    }
}

public sealed class NativeClusterTests : EtcdClusterTests;

public sealed class PortableClusterTests : EtcdClusterTests, IClassFixture<PortableImplementations>;

public sealed class NativeHostedMemberTests : HostedMemberTests;

public sealed class PortableHostedMemberTests : HostedMemberTests, IClassFixture<PortableImplementations>;
