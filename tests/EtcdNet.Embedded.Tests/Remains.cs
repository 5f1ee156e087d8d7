using System.Net;
using System.Net.Sockets;
using EtcdNet.Testing.Processes;
using Xunit.Sdk;
using Xunit.v3;

[assembly: Parallelization(Mode = ParallelMode.None)]

namespace EtcdNet.Embedded.Tests;

/// <summary>
/// Checks for threads and ports that a member has leaked. Tests run one at a time, so no other test owns them.
/// </summary>
internal static class Remains
{
    private static readonly string[] s_threads = ["raft-loop", "log-writer", "applier"];

    /// <summary>
    /// Waits until all member threads have exited. The kernel may list a thread briefly after it exits.
    /// </summary>
    public static Task AssertNoThreadsAsync() => AssertThreadsAsync(0);

    /// <summary>Waits until only the threads of the given number of members remain.</summary>
    public static Task AssertThreadsAsync(int members) =>
        Deadline.UntilAsync(() => Task.FromResult(MemberThreads() == members * s_threads.Length), TimeSpan.FromSeconds(5));

    private static int MemberThreads() => Directory.GetDirectories("/proc/self/task").Count(static task => s_threads.Contains(NameOf(task)));

    /// <summary>Fails if the port of the URL is in use.</summary>
    public static void AssertFree(string url)
    {
        using var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        socket.Bind(new IPEndPoint(IPAddress.Loopback, new Uri(url).Port));
        socket.Listen();
    }

    private static string NameOf(string task)
    {
        try
        {
            return File.ReadAllText(Path.Combine(task, "comm")).Trim();
        }
        catch (IOException)
        {
            return ""; // The thread has just exited.
        }
    }
}
