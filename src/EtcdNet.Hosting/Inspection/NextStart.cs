using System.Net;
using System.Net.Sockets;
using EtcdNet.Configuration;
using EtcdNet.Configuration.Flags;
using EtcdNet.Configuration.Options;
using EtcdNet.Core;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.StateMachine.Cluster;
using EtcdNet.Storage.Disk;
using Serilog.Core;

namespace EtcdNet.Hosting.Inspection;

/// <summary>
/// Checks whether a running member would start again, as the same member, from the files that are on its disk now.
/// </summary>
/// <param name="running">The settings in use.</param>
/// <param name="source">Their source; null if an application has set them, so that only the files can change.</param>
/// <param name="member">The member.</param>
internal sealed class NextStart(EtcdOptions running, ConfigurationSource? source, RunningMember member)
{
    // Running out of memory would end the member, so larger files are not loaded a second time.
    private const int FileMebibytesMax = 4;
    private const int ErrorLengthMax = 1000;

    // A pipe has no length, and reading it again would block or return nothing.
    private readonly string? _pipe = source?.FilesAtStart.FirstOrDefault(static path => LengthOf(path) == 0);

    /// <summary>Adds the result to a report.</summary>
    public void Check(SettingsResponse report)
    {
        try
        {
            report.Unchecked = FindObstacle() ?? "";
            if (report.Unchecked.Length > 0)
                return;
            ConfigurationLoader? loader = source?.NewLoader();
            EtcdOptions next = loader?.Load() ?? running;
            if (source is { File.Length: > 0 })
                report.ChangedFlags.Add(source.FindChanges(loader!.Values));
            // The member may delete a directory of its store while that is checked, so an error must occur twice.
            string[] errors = [.. StartupChecks.Find(next, Logger.None)];
            foreach (string error in FindMistakes(next)
                .Concat(errors.Length == 0 ? [] : StartupChecks.Find(next, Logger.None).Intersect(errors)))
                Add(Redactor.Of(error));
            // A restore reads the list from the file or the variable. Other ways to bootstrap do not need it.
            if (report.ConfigFile.Length > 0 || (report.UsesVariables && next.NamesInitialCluster))
            {
                report.InitialCluster = Redactor.Of(next switch
                {
                    { Join: not null } when loader?.Values is { } values && values.IsGiven("initial-cluster") =>
                        string.Join(',', values.List("initial-cluster")),
                    { Join: null, Discovery: null, DiscoverySrv: "", OldDiscoveryUrl: "" } => $"{next.InitialCluster}",
                    _ => "",
                });
                if (report.InitialCluster.Length > 0)
                    report.Shared.Add(SharedSettings.Of("initial-cluster-token", "set", [next.Member.ClusterToken]));
            }
        }
        catch (ConfigurationException error)
        {
            Add(Redactor.Of(StartupChecks.Describe(error)));
        }

        void Add(string error) => report.StartErrors.Add(error[..Math.Min(error.Length, ErrorLengthMax)]);
    }

    /// <summary>Returns the length of a file, 0 for a pipe or a device, and null if it is missing.</summary>
    private static long? LengthOf(string path)
    {
        try
        {
            return !File.Exists(path) ? null
                : new FileInfo(Paths.Resolve(Path.GetFullPath(path))) is { Exists: true } target ? target.Length
                : 0;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException or ArgumentException)
        {
            return null;
        }
    }

    private static bool IsLocal(IPAddress address)
    {
        try
        {
            using var socket = new Socket(address.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
            socket.Bind(new IPEndPoint(address, 0));
            return true;
        }
        catch (SocketException error)
        {
            return error.SocketErrorCode != SocketError.AddressNotAvailable;
        }
    }

    private string? FindObstacle()
    {
        if (_pipe is not null)
            return $"{_pipe} was a pipe or empty at startup";
        return source is null ? null : Unsafe([source.File]) ?? Unsafe(source.FilesOf(source.NewLoader().Read()));

        static string? Unsafe(IEnumerable<string> files) => files.Select(static path => LengthOf(path) switch
        {
            > FileMebibytesMax << 20 => $"{path} is larger than {FileMebibytesMax} MiB",
            0 when Path.GetDirectoryName(Paths.Resolve(Path.GetFullPath(path))) == "/dev" => $"{path} is a device",
            _ => null,
        }).FirstOrDefault(static obstacle => obstacle is not null);
    }

    /// <summary>Finds what a valid configuration would get wrong for this member, such as another host's.</summary>
    private IEnumerable<string> FindMistakes(EtcdOptions next)
    {
        IReadOnlyList<Member> members = member.Machine.Members.Members;
        Member? self = members.FirstOrDefault(each => each.Id == member.Status.Current.MemberId);
        if (next.Name != running.Name && members.Any(other => other != self && other.Name == next.Name))
            yield return $"the configuration is that of the member {next.Name}";
        if (!Paths.AreEqual(Resolved(next.DataDir), Resolved(running.DataDir)))
            yield return $"--data-dir is now {next.DataDir}, but the member's data is in {running.DataDir}";
        else if (!DataDirectoryProbe.IsIn(next.DataDir))
            yield return $"the member's data is no longer in {next.DataDir}";
        string[] urls = [.. next.InitialAdvertisePeerUrls.Select(static url => url.Text)];
        if (self is not null && !next.InitialAdvertisePeerUrls.SequenceEqual(running.InitialAdvertisePeerUrls)
            && !urls.Intersect(self.PeerUrls, StringComparer.OrdinalIgnoreCase).Any())
        {
            yield return $"--initial-advertise-peer-urls is now {string.Join(',', urls)}, but the other members "
                + $"connect to {string.Join(',', self.PeerUrls)}";
        }
        // Only a file shows that the setting is still there. Operators remove a flag without another restart.
        if (next.Member.ForceNewCluster && members.Count > 1 && source is { File.Length: > 0 })
            yield return "force-new-cluster would remove all other members";
        foreach (EtcdUrl url in StartupChecks.ListenUrls(next).Where(static url => url.Address is { } a && !IsLocal(a)))
            yield return $"this host does not have the address of {url}";

        static string Resolved(string directory) =>
            Paths.Resolve(Path.TrimEndingDirectorySeparator(Path.GetFullPath(directory)));
    }
}
