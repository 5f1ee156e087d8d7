using System.Runtime.CompilerServices;
using EtcdNet.Core.Options;
using EtcdNet.Storage;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.WriteAhead;

namespace EtcdNet.Operations.Migration;

/// <summary>
/// Proves that a staged member can start: recovers it with the code of a startup, and applies its committed entries.
/// Run it on every result of <see cref="DataDirectoryBuilder"/> before that is moved into place.
/// </summary>
internal static class StartupCheck
{
    /// <summary>The name of the first phase. The phases of a startup follow.</summary>
    public const string Phase = "checking that the member can start";

    private const long BytesWorthCollecting = 4L << 20;

    /// <summary>Runs the check. The caller must no longer refer to the state that it has built.</summary>
    /// <param name="staged">The member's settings, with the staging directories.</param>
    /// <param name="disk">The disk that holds them.</param>
    /// <param name="dataBytes">The approximate size of the data.</param>
    /// <exception cref="DataDirectoryException">The member would not start.</exception>
    public static void Run(MemberOptions staged, IDisk disk, long dataBytes)
    {
        staged.Progress?.Begin(Phase);
        // The build, this check and the startup after an import each load the state. Only one copy may be in memory.
        Collect(dataBytes);
        try
        {
            Start(MemorySizing.Fit(staged), disk);
        }
        catch (Exception error) when (error is DataDirectoryException or WalCorruptedException)
        {
            string cause = error.Message.Replace(RecoveryHints.Text, "", StringComparison.Ordinal).TrimEnd(' ', '.');
            throw new DataDirectoryException($"the new member would not start: {cause}. Nothing was changed", error);
        }
        Collect(dataBytes);
    }

    // Inlining could keep the state reachable during the collection that follows.
    [MethodImpl(MethodImplOptions.NoInlining)]
    private static void Start(MemberOptions options, IDisk disk)
    {
        using StoppedMember member = StoppedMember.Open(options, disk);
        _ = member.Files.NewEntryLog(member.Configuration);
        ulong committed = member.Committed;
        if (committed > member.Machine.ConsistentIndex)
            member.Replay(committed, options.Progress);
    }

    private static void Collect(long dataBytes)
    {
        if (dataBytes >= BytesWorthCollecting)
            GC.Collect(GC.MaxGeneration, GCCollectionMode.Aggressive, blocking: true, compacting: true);
    }
}
