using System.Diagnostics;
using System.Runtime.InteropServices;

namespace EtcdNet.Testing.Processes;

/// <summary>
/// A server process that tests can start and stop repeatedly with the same data directory and ports. Not thread-safe.
/// </summary>
public sealed partial class ServerProcess : IAsyncDisposable
{
    private const string ReadyLine = "ready to serve client requests";
    private const int SigHup = 1;
    private const int SigInt = 2;
    private const int SigKill = 9;
    private const int SigTerm = 15;
    private const int SigCont = 18;
    private const int SigStop = 19;
    private static readonly TimeSpan _startLimit = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan _stopLimit = TimeSpan.FromSeconds(20);

    private readonly List<string> _extraArguments;
    private readonly List<string> _log = [];
    private readonly TempDirectory? _ownDirectory;
    private Process? _process;
    private int _firstLine;
    private TaskCompletionSource _ready = new();

    private readonly ServerPlace _place;

    private ServerProcess(ServerTarget target, ServerPlace place, string? dataDirectory, string[] extraArguments)
    {
        Target = target;
        _place = place;
        if (dataDirectory is null)
            _ownDirectory = new TempDirectory();
        DataDirectory = dataDirectory ?? _ownDirectory!.At("data");
        _extraArguments = [.. extraArguments];
    }

    /// <summary>The server program.</summary>
    public ServerTarget Target { get; }

    /// <summary>The value of --data-dir.</summary>
    public string DataDirectory { get; }

    /// <summary>host:port for clients.</summary>
    public string Endpoint => _place.Endpoint;

    /// <summary>URL for clients.</summary>
    public Uri ClientUrl => new($"{_place.ClientScheme}://{Endpoint}");

    /// <summary>URL for other members.</summary>
    public string PeerUrl => _place.PeerUrl;

    /// <summary>The value of --name.</summary>
    public string Name => _place.Name;

    /// <summary>Additional environment variables of the process.</summary>
    public IReadOnlyDictionary<string, string> Environment => _place.Environment;

    /// <summary>Whether the process is alive, even if it is suspended by <see cref="FreezeAsync"/>.</summary>
    public bool IsRunning => _process is { HasExited: false };

    /// <summary>The process ID. The process must be running.</summary>
    public int Id => (_process ?? throw new InvalidOperationException("not started")).Id;

    /// <summary>The combined standard output and error of all runs.</summary>
    public string Log
    {
        get
        {
            lock (_log)
                return string.Join('\n', _log);
        }
    }

    /// <summary>The output of the latest run.</summary>
    public string LogSinceStart
    {
        get
        {
            lock (_log)
                return string.Join('\n', _log.Skip(_firstLine));
        }
    }

    /// <summary>Whether the latest run has logged that it is ready to serve clients.</summary>
    public bool IsReady => _ready.Task.IsCompletedSuccessfully;

    /// <summary>Called on another thread for each line of output.</summary>
    public Action<string>? LineWritten { get; set; }

    /// <summary>
    /// Starts a server and waits until it serves clients. The data directory defaults to a temporary one that is
    /// deleted on disposal.
    /// </summary>
    public static async Task<ServerProcess> StartAsync(ServerTarget? target = null, string? dataDirectory = null, params string[] extraArguments)
    {
        var server = Create(target ?? ServerTarget.UnderTest, ServerPlace.OnLoopback("default"), dataDirectory, extraArguments);
        try
        {
            await server.StartAsync();
        }
        catch
        {
            await server.DisposeAsync();
            throw;
        }

        return server;
    }

    /// <summary>
    /// Creates a server without starting it. The data directory defaults to a temporary one that is deleted on
    /// disposal.
    /// </summary>
    public static ServerProcess Create(ServerTarget target, ServerPlace place, string? dataDirectory = null, params string[] extraArguments) =>
        new(target, place, dataDirectory, extraArguments);

    /// <summary>All command-line arguments.</summary>
    public IReadOnlyList<string> Arguments =>
    [
        "--name", Name, "--data-dir", DataDirectory,
        "--listen-client-urls", ClientUrl.OriginalString, "--advertise-client-urls", ClientUrl.OriginalString,
        "--listen-peer-urls", PeerUrl, "--initial-advertise-peer-urls", PeerUrl,
        .. _place.InitialCluster.Length > 0 ? ["--initial-cluster", _place.InitialCluster] : Array.Empty<string>(),
        .. _extraArguments,
    ];

    /// <summary>
    /// Starts the stopped server with the same directory and ports, and waits until it serves clients.
    /// </summary>
    /// <exception cref="InvalidOperationException">
    /// The server did not become ready. The message includes its log.
    /// </exception>
    public async Task StartAsync()
    {
        Launch();
        await WaitUntilReadyAsync();
    }

    /// <summary>Waits until the launched server serves clients.</summary>
    /// <exception cref="InvalidOperationException">
    /// The server did not become ready. The message includes its log.
    /// </exception>
    public async Task WaitUntilReadyAsync()
    {
        try
        {
            await _ready.Task.WaitAsync(_startLimit);
        }
        catch (Exception e) when (e is InvalidOperationException or TimeoutException)
        {
            // The exit event fires before the last lines of output are read.
            if (e is InvalidOperationException)
                await WaitForExitAsync();
            throw new InvalidOperationException($"{Target.Name} did not become ready ({e.Message}). Its log:\n{Log}", e);
        }
    }

    /// <summary>Starts the stopped server again and does not wait for it.</summary>
    public void Launch()
    {
        _process?.Dispose();
        lock (_log)
            _firstLine = _log.Count;
        _ready = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        if (_place.Launcher is [var launcher, ..])
            Require.Program(launcher);
        string[] commandLine = [.. _place.Launcher, Target.Binary, .. Arguments];
        var start = new ProcessStartInfo(commandLine[0], commandLine[1..]) { RedirectStandardOutput = true, RedirectStandardError = true };
        InheritedSettings.RemoveFrom(start);
        foreach (var (name, value) in Target.Variables.Concat(_place.Environment))
            start.Environment[name] = value;
        // etcd 3.4 logs plain text by default. The ready message appears in both log formats.
        var process = _process = new Process { StartInfo = start, EnableRaisingEvents = true };
        var ready = _ready;
        process.Exited += (_, _) => ready.TrySetException(new InvalidOperationException($"{Target.Name} ended at start-up"));
        process.OutputDataReceived += (_, line) => OnLine(line.Data);
        process.ErrorDataReceived += (_, line) => OnLine(line.Data);
        process.Start();
        process.BeginOutputReadLine();
        process.BeginErrorReadLine();
        // Observe the exception, because the task may have no waiter if the process is killed during startup.
        _ = ready.Task.ContinueWith(static task => task.Exception, TaskScheduler.Default);
    }

    /// <summary>Sends SIGKILL and waits for the process to exit.</summary>
    public async Task KillAsync()
    {
        _process!.Kill();
        await WaitForExitAsync();
    }

    /// <summary>Sends SIGTERM and returns the exit code.</summary>
    public async Task<int> TerminateAsync()
    {
        SendTerm();
        return await WaitForExitAsync();
    }

    /// <summary>SIGTERM, without waiting.</summary>
    public void SendTerm() => Send(SigTerm);

    /// <summary>SIGINT, without waiting.</summary>
    public void SendInterrupt() => Send(SigInt);

    /// <summary>SIGHUP, without waiting.</summary>
    public void SendHangup() => Send(SigHup);

    /// <summary>SIGKILL, without waiting.</summary>
    public void SendKill() => Send(SigKill);

    /// <summary>
    /// Suspends the process with SIGSTOP until <see cref="Thaw"/> is called. Its connections stay open.
    /// </summary>
    public async Task FreezeAsync()
    {
        Send(SigStop);
        // On a busy machine, other threads keep running until the thread that received the signal is scheduled.
        await Deadline.UntilAsync(() => Task.FromResult(StandsStill()), _stopLimit);
    }

    /// <summary>Resumes the process with SIGCONT.</summary>
    public void Thaw() => Send(SigCont);

    /// <summary>Waits for the process to exit and returns the exit code.</summary>
    public async Task<int> WaitForExitAsync()
    {
        using var limit = new CancellationTokenSource(_stopLimit);
        await _process!.WaitForExitAsync(limit.Token);
        return _process.ExitCode;
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        if (_process is { } process && !process.HasExited)
            await KillAsync();
        _process?.Dispose();
        _process = null;
        _ownDirectory?.Dispose();
    }

    private bool StandsStill()
    {
        try
        {
            // The state follows the thread name, which is in parentheses and can contain any character.
            return Directory.EnumerateDirectories($"/proc/{Id}/task")
                .Select(static task => File.ReadAllText(Path.Combine(task, "stat")))
                .All(static stat => stat[stat.LastIndexOf(')') + 2] == 'T');
        }
        catch (IOException)
        {
            // A thread exited during the scan.
            return false;
        }
    }

    private void Send(int signal)
    {
        if (SendSignal(Id, signal) != 0)
            throw new InvalidOperationException($"kill -{signal} {Id} failed: errno {Marshal.GetLastPInvokeError()}");
    }

    private void OnLine(string? line)
    {
        if (line is null)
            return;
        lock (_log)
            _log.Add(line);
        if (line.Contains(ReadyLine, StringComparison.Ordinal))
            _ready.TrySetResult();
        LineWritten?.Invoke(line);
    }

    [LibraryImport("libc", EntryPoint = "kill", SetLastError = true)]
    private static partial int SendSignal(int pid, int signal);
}
