using System.ComponentModel;
using System.Diagnostics;
using System.Runtime.InteropServices;
using EtcdNet.Platform;

namespace EtcdNet.Cli.Commands;

/// <summary>Runs the command of <c>lock</c> or <c>watch</c>, without a shell and with an empty input.</summary>
internal static class ChildProcess
{
    private const UnixFileMode Executable =
        UnixFileMode.UserExecute | UnixFileMode.GroupExecute | UnixFileMode.OtherExecute;

    private static PosixSignalRegistration? s_brokenPipe;

    /// <summary>Sets the signal dispositions that a command needs. This must precede any use of the console.</summary>
    public static void PrepareSignals(string command)
    {
        // A script's background job ignores SIGINT, but scripts release a lock or end a check with it.
        if (command is "lock" or "elect" or "check" or "check perf" or "check datascale")
            IgnoredSignals.Restore(PosixSignal.SIGINT);
        if (command is not ("lock" or "watch") || OperatingSystem.IsWindows())
            return;
        // A child inherits an ignored signal, but not a handled one. Its pipelines need SIGPIPE to end.
        IgnoredSignals.Restore(IgnoredSignals.BrokenPipe);
        s_brokenPipe ??=
            PosixSignalRegistration.Create(IgnoredSignals.BrokenPipe, static signal => signal.Cancel = true);
    }

    /// <summary>Returns the positional arguments from an index on, which must be UTF-8.</summary>
    public static string[] WordsOf(CommandCall call, int first) => [.. call.Words.Skip(first)
        .Select((_, i) => ArgumentEncoding.BytesOf(call with { HasRawWords = false }, first + i).ToStringUtf8())];

    /// <summary>Runs a program with additional variables, and returns its exit code.</summary>
    /// <exception cref="IOException">The program cannot start.</exception>
    public static async Task<int> RunAsync(string[] words, params (string Name, string Value)[] variables)
    {
        using Process child = Start(words, variables);
        await child.WaitForExitAsync().ConfigureAwait(false);
        return child.ExitCode;
    }

    /// <summary>Starts a program with additional variables.</summary>
    /// <exception cref="IOException">The program cannot start.</exception>
    public static Process Start(string[] words, params (string Name, string Value)[] variables)
    {
        var start = new ProcessStartInfo(Find(words[0]), words[1..]) { RedirectStandardInput = true };
        foreach ((string name, string value) in variables)
            start.Environment[name] = value;
        try
        {
            Process child = Process.Start(start)!;
            child.StandardInput.Close();
            return child;
        }
        catch (Win32Exception error)
        {
            string reason = error.NativeErrorCode == 0
                ? error.Message
                : Marshal.GetPInvokeErrorMessage(error.NativeErrorCode).ToLowerInvariant();
            throw new IOException($"fork/exec {words[0]}: {reason}");
        }
    }

    // Process.Start would prefer a file in the working directory or beside this executable to one in PATH.
    private static string Find(string program)
    {
        if (OperatingSystem.IsWindows() && program.Length > 0)
            return program;
        if (program.Contains('/', StringComparison.Ordinal))
            return Path.Combine(Environment.CurrentDirectory, program);
        return (Environment.GetEnvironmentVariable("PATH") ?? "").Split(':').Where(Path.IsPathRooted)
            .Select(directory => Path.Combine(directory, program))
            .FirstOrDefault(static path =>
                !OperatingSystem.IsWindows() && File.Exists(path) && (File.GetUnixFileMode(path) & Executable) != 0)
            ?? throw new IOException($"exec: \"{program}\": executable file not found in $PATH");
    }
}
