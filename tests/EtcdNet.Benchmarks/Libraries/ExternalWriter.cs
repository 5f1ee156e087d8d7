using System.Globalization;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Benchmarks.Libraries;

/// <summary>Writes from another process, so that the watching process spends its CPU time only on events.</summary>
internal sealed class ExternalWriter(Uri server) : IAsyncDisposable
{
    /// <summary>The argument of the <c>client</c> command that runs <see cref="ServeAsync"/>.</summary>
    public const string Flag = "--writer";

    private readonly Command _process = Command.Start(
        Path.ChangeExtension(typeof(ExternalWriter).Assembly.Location, null), ["client", Flag, server.OriginalString]);

    /// <summary>Executes the lines of the standard input, each with a key, a size and a number of puts.</summary>
    public static async Task ServeAsync(Uri server)
    {
        using var client = new EtcdClient(server);
        while ((await Console.In.ReadLineAsync())?.Split(' ') is [var key, var size, var count])
        {
            string value = new('v', int.Parse(size, CultureInfo.InvariantCulture));
            for (int left = int.Parse(count, CultureInfo.InvariantCulture); left > 0; left--)
                _ = (await client.PutAsync(key, value)).Answer;
        }
    }

    /// <summary>Starts sequential puts.</summary>
    public void Put(string key, int valueBytes, int count) => _process.Input.WriteLine($"{key} {valueBytes} {count}");

    public ValueTask DisposeAsync() => _process.DisposeAsync();
}
