using EtcdNet.Core.Auth;
using EtcdNet.Core.Consensus.Entries;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.StateMachine;
using EtcdNet.StateMachine.Auth;
using EtcdNet.Storage;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Etcd;
using EtcdNet.Storage.WriteAhead;

namespace EtcdNet.Core.Persistence;

/// <summary>Reads the auth state of a member that may be running, for <c>config check</c>.</summary>
public static class StoredAuth
{
    /// <summary>
    /// Returns whether the directories hold an EtcdNet member, and show no sign that it has ever had authentication.
    /// </summary>
    public static bool WasNeverEnabled(string dataDirectory, string? logDirectory)
    {
        var disk = FileDisk.Create();
        var location = new MemberLocation(dataDirectory, logDirectory);
        try
        {
            if (!location.HasMember(disk) || location.IsEtcd(disk))
                return false;
            StateImage? image = StoredCheckpoints.Read(disk, location).OfType<Storage.Checkpoints.Checkpoint>()
                .Select(static checkpoint => checkpoint.Image).MaxBy(static image => image.AppliedIndex);
            AuthView auth = image is not null && SmallState.Parser.ParseFrom(image.SmallState.Span).Auth is { } stored
                ? AuthCodec.Read(stored) : AuthView.Initial;
            if (auth.Enabled)
                return false;
            string wal = location.FindWal(disk);
            WalContents tail = Wal.Read(disk, wal, (image?.AppliedIndex ?? 0) + 1);
            return !tail.Entries.Any(static entry => AccessEntry.EffectOf(entry) == AccessEffect.EnablesAuthentication)
                && (!RootUserBootstrap.MayBeDisabled(auth)
                    || (tail.FirstStoredIndex == 1 && !Wal.Read(disk, wal).Entries.Any(AccessEntry.Disables)));
        }
        catch (WalCorruptedException)
        {
            // The member has written to its WAL during the read.
            return true;
        }
        catch (Exception error)
            when (error is IOException or UnauthorizedAccessException or DataDirectoryException or InvalidDataException)
        {
            // StorageCheck reports unusable directories.
            return false;
        }
    }
}
