using System.Diagnostics;
using EtcdNet.Platform;

namespace EtcdNet.Cli.LocalCluster;

/// <summary>
/// A child process that runs one member, without the parent's <c>ETCD_*</c> variables. It stops when <see cref="Stop"/>
/// closes its standard input, or when the parent exits.
/// </summary>
internal sealed class LocalMemberProcess : IDisposable
{
    private const string ServerVariables = "ETCD_";
    private readonly Process _process;

    private LocalMemberProcess(Process process) => _process = process;

    /// <summary>The process ID.</summary>
    public int Id => _process.Id;

    /// <summary>Starts the process in the cluster's directory.</summary>
    public static LocalMemberProcess Start(string folder, IEnumerable<string> flags)
    {
        (string program, string[] before) = ThisProgram();
        var start = new ProcessStartInfo(program, [.. before, .. flags])
        {
            WorkingDirectory = folder,
            RedirectStandardInput = true,
            // A server writes to standard output only if that is a terminal, so nothing needs to read this pipe.
            RedirectStandardOutput = true,
        };
        foreach (string variable in start.Environment.Keys.Where(static name => name.StartsWith(ServerVariables, StringComparison.Ordinal)).ToArray())
            start.Environment.Remove(variable);
        start.Environment[ShutdownSignals.ParentVariable] = "true";
        return new LocalMemberProcess(Process.Start(start)!);
    }

    /// <summary>Requests a graceful shutdown.</summary>
    public void Stop() => _process.StandardInput.Close();

    /// <summary>Ends the process immediately.</summary>
    public void Kill() => _process.Kill();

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
    public static (string Program, string[] Before) ThisProgram()
    {
        string program = Environment.ProcessPath ?? throw new IOException(
            "cannot start a process: the path of this executable is unknown");
        return Path.GetFileNameWithoutExtension(program) == "dotnet" ? (program, [Path.GetFullPath(Environment.GetCommandLineArgs()[0])]) : (program, []);
    }
}
