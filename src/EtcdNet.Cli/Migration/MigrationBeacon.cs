using System.Net.Sockets;
using System.Security.Cryptography;
using System.Text;
using EtcdNet.Runtime;

namespace EtcdNet.Cli.Migration;

/// <summary>
/// Announces a running migration to starting servers, on Linux. It listens on one abstract Unix socket per port of the
/// member, and on one for its data directory. Like ports, these sockets belong to a network namespace, need no
/// permissions and vanish with their process. A caller receives the line <c>CLUSTER-ID MEMBER-ID DATA-DIRECTORY</c>,
/// and replies with its reason if it refuses to start.
/// </summary>
internal sealed class MigrationBeacon : IDisposable
{
    private const int LineBytesMax = 8192;
    private static readonly TimeSpan s_lineTimeout = TimeSpan.FromSeconds(30);

    private readonly List<Socket> _listeners = [];
    private readonly byte[] _greeting;
    private string? _refusal;

    /// <summary>Starts to announce the migration of a member.</summary>
    public MigrationBeacon(string dataDirectory, MigrationJournal journal)
    {
        _greeting = Encoding.UTF8.GetBytes($"{journal.ClusterId} {journal.MemberId} {dataDirectory}\n");
        foreach (UnixDomainSocketEndPoint address in Addresses(dataDirectory, journal.Ports))
        {
            var listener = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
            _listeners.Add(listener);
            try
            {
                listener.Bind(address);
                listener.Listen();
                _ = AcceptAsync(listener);
            }
            catch (SocketException error) when (error.SocketErrorCode == SocketError.AddressAlreadyInUse)
            {
                // Another migration on this host announces the port, which has the same effect.
            }
            catch (SocketException error)
            {
                Dispose();
                throw new MigrationException($"cannot announce the migration to servers: {error.Message}", error);
            }
        }
    }

    /// <summary>Connects to a migration of a data directory or of one of the ports; null if there is none.</summary>
    public static async Task<Call?> CallAsync(string? dataDirectory, IEnumerable<EtcdUrl> urls)
    {
        foreach (UnixDomainSocketEndPoint address in Addresses(dataDirectory, urls.Select(static url => url.Port)))
        {
            if (Connect(address) is not { } socket)
                continue;
            string[] words = (await ReadLineAsync(socket).ConfigureAwait(false)).Split(' ', 3);
            return words.Length == 3 && ulong.TryParse(words[0], out ulong cluster)
                && ulong.TryParse(words[1], out ulong member)
                    ? new Call(socket, cluster, member, words[2])
                    : new Call(socket, 0, 0, "");
        }
        return null;
    }

    /// <summary>Returns and forgets the reason of the latest server that refused to start; null if none did.</summary>
    public string? TakeRefusal() => Interlocked.Exchange(ref _refusal, null);

    /// <inheritdoc/>
    public void Dispose() => _listeners.ForEach(static listener => listener.Dispose());

    private static IEnumerable<UnixDomainSocketEndPoint> Addresses(string? dataDirectory, IEnumerable<int> ports)
    {
        if (!OperatingSystem.IsLinux())
            return [];
        IEnumerable<string> names = ports.Where(static port => port > 0).Distinct().Select(static port => $"{port}");
        if (dataDirectory is not null)
            names = names.Prepend(Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(dataDirectory))));
        return names.Select(static name => new UnixDomainSocketEndPoint($"\0etcdnet-migrate/{name}"));
    }

    private static Socket? Connect(UnixDomainSocketEndPoint address)
    {
        Socket? socket = null;
        try
        {
            // Without blocking, a listener whose queue is full cannot delay the server forever.
            socket = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified) { Blocking = false };
            socket.Connect(address);
            return socket;
        }
        catch (SocketException)
        {
            socket?.Dispose();
            return null;
        }
    }

    /// <summary>Returns the next line, or an empty string if no complete line arrives.</summary>
    private static async Task<string> ReadLineAsync(Socket socket)
    {
        using var limit = new CancellationTokenSource(s_lineTimeout);
        byte[] buffer = new byte[LineBytesMax];
        try
        {
            for (int length = 0, count = 1; count > 0 && length < buffer.Length; length += count)
            {
                count = await socket.ReceiveAsync(buffer.AsMemory(length), limit.Token).ConfigureAwait(false);
                if (count > 0 && buffer[length + count - 1] == '\n')
                    return Encoding.UTF8.GetString(buffer, 0, length + count - 1);
            }
            return "";
        }
        catch (Exception error) when (error is SocketException or OperationCanceledException)
        {
            return "";
        }
    }

    private async Task AcceptAsync(Socket listener)
    {
        try
        {
            while (true)
                _ = AnswerAsync(await listener.AcceptAsync().ConfigureAwait(false));
        }
        catch (Exception error) when (error is SocketException or ObjectDisposedException)
        {
            // The migration has ended.
        }
    }

    private async Task AnswerAsync(Socket accepted)
    {
        using Socket caller = accepted;
        try
        {
            await caller.SendAsync(_greeting).ConfigureAwait(false);
            if (await ReadLineAsync(caller).ConfigureAwait(false) is [_, ..] reason)
                Volatile.Write(ref _refusal, TerminalText.Escape(reason));
        }
        catch (SocketException)
        {
            // The server has exited.
        }
    }

    /// <summary>A server's connection to a migration, and what that migration has announced.</summary>
    internal sealed record Call(Socket Socket, ulong ClusterId, ulong MemberId, string DataDirectory) : IDisposable
    {
        /// <inheritdoc/>
        public void Dispose() => Socket.Dispose();
    }
}
