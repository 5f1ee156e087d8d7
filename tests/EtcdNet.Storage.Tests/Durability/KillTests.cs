using System.Diagnostics;
using System.Globalization;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Tests.Support;
using EtcdNet.Testing;
using Xunit.Abstractions;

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
            acknowledged = RunAndKill(kind, directory, random.Next(1, 60));
            Assert.True(acknowledged >= before, $"round {round}: {acknowledged} after {before}");
        }

        using var member = new ToyMember(kind.Create(), directory, ToyMember.KillOptions);
        member.AssertComplete(acknowledged, 2000);
    }

    // Returns the last index that the child process reported before it was killed.
    private static ulong RunAndKill(DiskKind kind, string directory, int reports)
    {
        var start = new ProcessStartInfo("dotnet") { RedirectStandardOutput = true };
        start.ArgumentList.Add(typeof(KillTests).Assembly.Location);
        start.ArgumentList.Add(directory);
        start.ArgumentList.Add(kind.ToString());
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
