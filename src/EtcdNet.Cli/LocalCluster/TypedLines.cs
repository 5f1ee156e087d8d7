using System.Runtime.InteropServices;
using System.Threading.Channels;
using Microsoft.Win32.SafeHandles;

namespace EtcdNet.Cli.LocalCluster;

/// <summary>Reads lines from standard input without ever stopping a process that runs in the background.</summary>
internal static partial class TypedLines
{
    private const int GetDescriptorFlags = 1;
    private const int TerminalInputSignal = 21;
    private const nint Ignore = 1;
    private static readonly TimeSpan s_retryInterval = TimeSpan.FromMilliseconds(250);

    /// <summary>Starts reading. The channel is never completed: at the end of the input it just stays empty.</summary>
    public static ChannelReader<string> Start()
    {
        var lines = Channel.CreateBounded<string>(1);
        // If standard input was closed, the runtime may have reused descriptor 0. Its own descriptors have the
        // close-on-exec flag, which an inherited one cannot have.
        if (OperatingSystem.IsWindows() || Control(0, GetDescriptorFlags) == 0)
            new Thread(() => Run(lines.Writer)) { IsBackground = true, Name = "input" }.Start();
        return lines.Reader;
    }

    private static void Run(ChannelWriter<string> lines)
    {
        bool isTerminal = !Console.IsInputRedirected;
        // With SIGTTIN ignored, a background job's read from its terminal fails instead of stopping the job. The read
        // is retried, because the job may be moved to the foreground.
        if (!OperatingSystem.IsWindows())
            _ = SetHandler(TerminalInputSignal, Ignore);
        ReadToEnd(lines);
        while (isTerminal)
        {
            Thread.Sleep(s_retryInterval);
            ReadToEnd(lines);
        }
    }

    private static void ReadToEnd(ChannelWriter<string> lines)
    {
        try
        {
            using var reader = new StreamReader(Open());
            while (reader.ReadLine() is { } line)
                lines.WriteAsync(line).AsTask().GetAwaiter().GetResult();
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            // The job is in the background, or the input is not readable, as under nohup.
        }
    }

    /// <summary>
    /// Opens standard input. On Unix, the Console class would change the terminal's settings, and that stops a
    /// background job with SIGTTOU.
    /// </summary>
    private static Stream Open() => OperatingSystem.IsWindows()
        ? Console.OpenStandardInput()
        : new FileStream(new SafeFileHandle(0, ownsHandle: false), FileAccess.Read, bufferSize: 0);

    [LibraryImport("libc", EntryPoint = "fcntl")]
    private static partial int Control(int descriptor, int command);

    [LibraryImport("libc", EntryPoint = "signal")]
    private static partial nint SetHandler(int signal, nint handler);
}
