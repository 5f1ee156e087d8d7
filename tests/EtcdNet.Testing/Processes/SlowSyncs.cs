using Xunit;

namespace EtcdNet.Testing.Processes;

/// <summary>Delays the syncs of running members, of both etcd and EtcdNet.</summary>
public sealed class SlowSyncs : IDisposable
{
    private readonly TempDirectory _directory = new();

    private string Program => _directory.At("slowsync");

    /// <summary>Compiles the launcher.</summary>
    public async Task BuildAsync()
    {
        Require.Compiler();
        using var source = new StreamReader(typeof(SlowSyncs).Assembly.GetManifestResourceStream("slowsync.c")!);
        CommandResult built = await Command.RunAsync(
            "gcc", ["-O2", "-Wall", "-pthread", "-o", Program, "-x", "c", "-"], await source.ReadToEndAsync());
        if (built.ExitCode != 0)
            throw new InvalidOperationException($"gcc could not build slowsync.c: {built.Error}");
        CommandResult probe = await Command.RunAsync(Program, [FileOf(0), "true"]);
        Assert.SkipWhen(probe.ExitCode != 0, "needs seccomp notifications");
    }

    /// <summary>Returns the command prefix for a member.</summary>
    public string[] LauncherOf(int member) => [Program, FileOf(member)];

    /// <summary>Delays each sync that a member makes under a directory.</summary>
    public Task SetAsync(int member, int milliseconds, string directory) =>
        File.WriteAllTextAsync(FileOf(member), $"{milliseconds} {directory}\n");

    /// <summary>Ends the delays of a member.</summary>
    public void Clear(int member) => File.Delete(FileOf(member));

    /// <inheritdoc/>
    public void Dispose() => _directory.Dispose();

    private string FileOf(int member) => _directory.At($"delay{member}");
}
