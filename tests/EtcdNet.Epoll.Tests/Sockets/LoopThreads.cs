namespace EtcdNet.Epoll.Tests.Sockets;

/// <summary>Counts the threads of a socket loop by name.</summary>
internal static class LoopThreads
{
    public static int Count(string name) => Directory.EnumerateDirectories("/proc/self/task").Count(task => NameOf(task) == name);

    private static string NameOf(string task)
    {
        try
        {
            return File.ReadAllText(Path.Combine(task, "comm")).TrimEnd();
        }
        catch (IOException)
        {
            return ""; // the thread has exited
        }
    }
}
