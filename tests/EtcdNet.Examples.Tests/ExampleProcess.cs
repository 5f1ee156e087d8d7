using System.Collections.Concurrent;
using System.Diagnostics;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Examples.Tests;

/// <summary>A running program of the <see cref="PackageFeed"/>.</summary>
internal sealed class ExampleProcess : IDisposable
{
    private const string Listening = "Now listening on: ";

    private static readonly TimeSpan s_timeout = TimeSpan.FromMinutes(1);

    private readonly ConcurrentQueue<string> _lines = new();
    private readonly Process _process;

    /// <param name="folder">The folder of the project.</param>
    /// <param name="member">
    /// The member that the <c>ETCDCTL_*</c> variables name, with the password <c>secret</c>.
    /// </param>
    /// <param name="arguments">The command line.</param>
    public ExampleProcess(string folder, EtcdMember? member, params string[] arguments)
    {
        var start = new ProcessStartInfo("dotnet", [$"bin/Debug/net11.0/{Path.GetFileName(folder)}.dll", .. arguments])
        {
            WorkingDirectory = folder, RedirectStandardOutput = true, RedirectStandardError = true,
        };
        foreach (string name in start.Environment.Keys.Where(static name => name.StartsWith("ETCDCTL_")).ToArray())
            start.Environment.Remove(name);
        start.Environment["ETCDCTL_ENDPOINTS"] = member?.ClientUrl;
        start.Environment["ETCDCTL_USER"] = "root:secret";
        start.Environment["no_proxy"] = "127.0.0.1";
        _process = Process.Start(start)!;
        _process.OutputDataReceived += Note;
        _process.ErrorDataReceived += Note;
        _process.BeginOutputReadLine();
        _process.BeginErrorReadLine();
    }

    public int Id => _process.Id;

    public void Dispose()
    {
        _process.Kill();
        _process.Dispose();
    }

    /// <summary>Returns a client of the program's web server, once that listens.</summary>
    public async Task<HttpClient> ConnectAsync()
    {
        await Deadline.UntilAsync(() => Task.FromResult(Find() is not null), s_timeout,
            () => string.Join('\n', _lines));
        return new HttpClient { BaseAddress = new Uri(Find()!.Split(Listening)[1]) };

        string? Find() => _lines.FirstOrDefault(static line => line.Contains(Listening, StringComparison.Ordinal));
    }

    /// <summary>Waits for a successful exit, and returns the output.</summary>
    public async Task<string[]> EndAsync()
    {
        await _process.WaitForExitAsync().WaitAsync(s_timeout);
        Assert.True(_process.ExitCode == 0, $"exit code {_process.ExitCode}:\n{string.Join('\n', _lines)}");
        return [.. _lines];
    }

    /// <summary>Sends SIGTERM, and waits for a successful exit.</summary>
    public async Task StopAsync()
    {
        using Process signal = Process.Start("sh", ["-c", $"kill {Id}"]);
        await EndAsync();
    }

    private void Note(object sender, DataReceivedEventArgs line)
    {
        if (line.Data is not null)
            _lines.Enqueue(line.Data);
    }
}
