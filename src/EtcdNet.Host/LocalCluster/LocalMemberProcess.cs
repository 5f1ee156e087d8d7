using System.Diagnostics;
using EtcdNet.Hosting.Platform;

namespace EtcdNet.Host.LocalCluster;

/// <summary>
/// A child process that runs one member, without the parent's <c>ETCD_*</c> variables. It stops when <see cref="Stop"/>
/// closes its standard input, or when the parent exits.
/// </summary>
internal sealed class LocalMemberProcess : IDisposable
{
    private const string ServerVariables = "ETCD_";
    private readonly Process _process;

    private LocalMemberProcess(LocalMember member, Process process)
    {
        Member = member;
        _process = process;
    }

    public LocalMember Member { get; }

    /// <summary>The process ID.</summary>
    public int Id => _process.Id;

    /// <summary>Whether the process is still running.</summary>
    public bool Runs => !_process.HasExited;

    /// <summary>Starts the process in the cluster's directory.</summary>
    public static LocalMemberProcess Start(LocalMember member, string folder, IEnumerable<LocalMember> cluster)
    {
        (string program, string[] before) = ThisProgram();
        var start = new ProcessStartInfo(program, [.. before, .. member.Flags(cluster)]) { WorkingDirectory = folder, RedirectStandardInput = true };
        foreach (string variable in start.Environment.Keys.Where(static name => name.StartsWith(ServerVariables, StringComparison.Ordinal)).ToArray())
            start.Environment.Remove(variable);
        start.Environment[ShutdownSignals.ParentVariable] = "true";
        return new LocalMemberProcess(member, Process.Start(start)!);
    }

    /// <summary>Requests a graceful shutdown.</summary>
    public void Stop() => _process.StandardInput.Close();

    /// <summary>Waits for the process to exit and returns its exit code.</summary>
    public async Task<int> EndAsync()
    {
        await _process.WaitForExitAsync().ConfigureAwait(false);
        return _process.ExitCode;
    }

    /// <inheritdoc/>
    public void Dispose() => _process.Dispose();

    /// <summary>
    /// Returns the command that starts this program. A build without an app host runs as <c>dotnet etcdnet.dll</c>.
    /// </summary>
    private static (string Program, string[] Before) ThisProgram()
    {
        string program = Environment.ProcessPath ?? throw new IOException(
            "cannot start members: the path of this executable is unknown");
        return Path.GetFileNameWithoutExtension(program) == "dotnet" ? (program, [Path.GetFullPath(Environment.GetCommandLineArgs()[0])]) : (program, []);
    }
}
