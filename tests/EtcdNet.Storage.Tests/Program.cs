using EtcdNet.Storage.Tests.Durability;
using EtcdNet.Storage.Tests.Support;
using Xunit.MicrosoftTestingPlatform;

namespace EtcdNet.Storage.Tests;

/// <summary>
/// Runs the tests, or the child process of <see cref="KillTests"/>, which writes and reports each acknowledged entry
/// until it is killed.
/// </summary>
internal static class Program
{
    /// <summary>The first argument of the child process.</summary>
    public const string Writer = "writer";

    private static async Task<int> Main(string[] args)
    {
        if (args is not [Writer, .. string[] rest])
            return await TestPlatformTestFramework.RunAsync(
                args, SelfRegisteredExtensions.AddSelfRegisteredExtensions);
        await (rest[2] == nameof(Life) ? Task.Run(() => WriteKeys(rest)) : WriteEntriesAsync(rest));
        return 0;
    }

    private static void WriteKeys(string[] args)
    {
        using var member = new Life(Enum.Parse<DiskKind>(args[1]).Create(), directory: args[0]);
        while (true)
        {
            member.Write(KillTests.RequestAt(member.LastIndex + 1));
            member.Machine.Compactor.Step(100);
            if (member.LastIndex % 4 == 0)
            {
                member.FinishCheckpoint();
                member.BeginCheckpoint(savesIndex: member.LastIndex % 8 == 4);
            }
            Console.WriteLine(member.LastIndex);
        }
    }

    private static async Task WriteEntriesAsync(string[] args)
    {
        using var member = new ToyMember(Enum.Parse<DiskKind>(args[1]).Create(), args[0], ToyMember.KillOptions);
        var random = new Random();
        Console.WriteLine(member.LastIndex);
        while (true)
        {
            member.Write(random, random.Next(1, 20), 2000);
            Console.WriteLine(member.LastIndex);
            if (random.Next(10) == 0)
                await member.Checkpoint();
        }
    }
}
