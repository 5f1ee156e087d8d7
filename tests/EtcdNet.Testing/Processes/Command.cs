using System.Diagnostics;
using System.Threading.Channels;

namespace EtcdNet.Testing.Processes;

/// <summary>The exit code and output of a finished program.</summary>
public sealed record CommandResult(int ExitCode, string Output, string Error)
{
    /// <summary>The lines of the standard output.</summary>
    public string[] Lines => Output.Split('\n', StringSplitOptions.RemoveEmptyEntries);
}

/// <summary>A child process whose standard output is read line by line.</summary>
public sealed class Command : IAsyncDisposable
{
    private static readonly TimeSpan s_drainLimit = TimeSpan.FromMinutes(1);

    private readonly Process _process;
    private readonly Channel<string> _lines = Channel.CreateUnbounded<string>();
    private readonly Task<string> _error;
    private readonly Task _pump;

    private Command(Process process)
    {
        _process = process;
        _error = process.StandardError.ReadToEndAsync();
        _pump = PumpAsync();
    }

    /// <summary>The id of the process.</summary>
    public int Id => _process.Id;

    /// <summary>Whether the program has ended.</summary>
    public bool HasExited => _process.HasExited;

    /// <summary>The standard input of the program.</summary>
    public StreamWriter Input => _process.StandardInput;

    /// <summary>
    /// Runs a program to completion. If it exceeds <paramref name="limit"/> (default 30 s), it is killed and the test
    /// fails.
    /// </summary>
    public static async Task<CommandResult> RunAsync(
        string program,
        IEnumerable<string> arguments,
        string? input = null,
        IReadOnlyDictionary<string, string>? environment = null,
        TimeSpan? limit = null)
    {
        await using var command = Start(program, arguments, environment);
        if (input is not null)
            await command.Input.WriteAsync(input);
        command.Input.Close();
        return await command.FinishAsync(limit ?? TimeSpan.FromSeconds(30));
    }

    /// <summary>Starts a program. Skips the test if the program is a system tool that is not installed.</summary>
    public static Command Start(string program, IEnumerable<string> arguments, IReadOnlyDictionary<string, string>? environment = null)
    {
        if (!program.Contains('/') || Path.GetDirectoryName(program) is "/usr/bin" or "/usr/sbin")
            Require.Program(program);
        var start = new ProcessStartInfo(program, arguments)
        {
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        };
        InheritedSettings.RemoveFrom(start);
        foreach (var (name, value) in environment ?? new Dictionary<string, string>())
            start.Environment[name] = value;
        return new Command(Process.Start(start)!);
    }

    /// <summary>Reads the next line of standard output.</summary>
    /// <exception cref="TimeoutException">No line arrived within the limit (default 10 s).</exception>
    public async Task<string> ReadLineAsync(TimeSpan? limit = null)
    {
        try
        {
            return await _lines.Reader.ReadAsync().AsTask().WaitAsync(limit ?? TimeSpan.FromSeconds(10));
        }
        catch (ChannelClosedException)
        {
            throw new InvalidOperationException($"{_process.StartInfo.FileName} ended without another line; stderr: {await _error}");
        }
    }

    /// <summary>Returns the unread lines of standard output without waiting.</summary>
    public IReadOnlyList<string> TakeLines()
    {
        var lines = new List<string>();
        while (_lines.Reader.TryRead(out var line))
            lines.Add(line);
        return lines;
    }

    /// <summary>Waits for the program to exit and returns its unread output.</summary>
    public async Task<CommandResult> FinishAsync(TimeSpan limit)
    {
        try
        {
            await Task.WhenAll(_pump, _error).WaitAsync(limit);
        }
        catch (TimeoutException e)
        {
            // A surviving descendant would keep the output open.
            _process.Kill(entireProcessTree: true);
            await Task.WhenAll(_pump, _error).WaitAsync(s_drainLimit)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            string command = $"{_process.StartInfo.FileName} {string.Join(' ', _process.StartInfo.ArgumentList)}";
            string error = _error.IsCompletedSuccessfully ? await _error : "(still open)";
            throw new TimeoutException(
                $"{command} ran longer than {limit}; end of stderr: {error[Math.Max(0, error.Length - 1500)..]}", e);
        }

        await _process.WaitForExitAsync();
        IReadOnlyList<string> rest = TakeLines();
        return new CommandResult(_process.ExitCode, string.Concat(rest.Select(l => l + "\n")), await _error);
    }

    /// <summary>Sends SIGKILL without waiting, unless the program has already exited.</summary>
    public void Kill()
    {
        if (!_process.HasExited)
            _process.Kill();
    }

    /// <summary>Kills the program if it still runs.</summary>
    public async ValueTask DisposeAsync()
    {
        Kill();
        await _process.WaitForExitAsync();
        // An orphaned descendant can keep the output open indefinitely.
        await _pump.WaitAsync(s_drainLimit).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _process.Dispose();
    }

    private async Task PumpAsync()
    {
        while (await _process.StandardOutput.ReadLineAsync() is { } line)
            _lines.Writer.TryWrite(line);
        _lines.Writer.Complete();
    }
}
