using System.Globalization;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Processes;
using Google.Protobuf;

namespace EtcdNet.Benchmarks;

/// <summary>
/// Sends puts at a constant rate from an h2load process until stopped. <c>perSecond</c> is the total rate of all
/// connections.
/// </summary>
internal sealed class PutLoad(ServerProcess server, TempDirectory files, int connections, int perSecond) : IAsyncDisposable
{
    private const int ValueBytes = 256;

    private readonly string _log = files.At("puts.log");
    private Command? _load;
    private long _firstRevision;

    /// <summary>
    /// A lower bound of the number of failed puts, set by <see cref="EndAsync"/>. h2load logs a gRPC error as HTTP
    /// status 200, so this is the number of responses that exceeds the growth of the revision.
    /// </summary>
    public long FailedPuts { get; private set; }

    /// <summary>The time after which the load stops by itself.</summary>
    public TimeSpan Limit { get; init; } = TimeSpan.FromMinutes(10);

    /// <summary>The current time in microseconds since the Unix epoch, as h2load logs it.</summary>
    public static long Now => (DateTimeOffset.UtcNow - DateTimeOffset.UnixEpoch).Ticks / TimeSpan.TicksPerMicrosecond;

    /// <summary>Starts the load and waits for the first responses.</summary>
    public async Task BeginAsync()
    {
        File.Delete(_log);
        _firstRevision = await RevisionAsync();
        string body = files.At("put");
        await File.WriteAllBytesAsync(body, GrpcFrames.Encode(new PutRequest { Key = ByteString.CopyFromUtf8("load"), Value = ByteString.CopyFrom(new byte[ValueBytes]) }));
        _load = Command.Start(
            "h2load",
            [
                "-c", $"{connections}", "-m", "10", "-t", "1", "--rps", $"{perSecond / connections}",
                "-D", $"{(int)Limit.TotalSeconds}", "-d", body, "--log-file", _log,
                "-H", "content-type: application/grpc", "-H", "te: trailers", $"{server.ClientUrl}etcdserverpb.KV/Put",
            ]);
        await Deadline.UntilAsync(() => Task.FromResult(File.Exists(_log) && new FileInfo(_log).Length > 0), TimeSpan.FromSeconds(30));
    }

    /// <summary>
    /// Stops the load and returns the put latencies in a time span, both with and without machine stalls.
    /// </summary>
    public async Task<(PutWaits All, PutWaits Own)> EndAsync(long began, long ended, StallMeter machine)
    {
        // The revision includes every successful put that completed before it was requested.
        long cutoff = Math.Max(ended, Now);
        long applied = await RevisionAsync() - _firstRevision;
        await Deadline.UntilAsync(
            () => Task.FromResult(Puts().Any(put => put.Start > cutoff)), TimeSpan.FromSeconds(60));
        await DisposeAsync();
        FailedPuts = Math.Max(0, Puts().Count(put => put.End <= cutoff) - applied);
        if (FailedPuts > 0)
        {
            await Console.Error.WriteLineAsync(
                $"{server.Target.Name}: at least {FailedPuts} puts failed, so the latencies understate the stalls");
        }

        (long Start, long End)[] puts = [.. Puts().Where(put => put.End >= began && put.Start <= ended)];
        return (Measure(static (from, to) => to - from), Measure((from, to) => to - from - machine.Within(from, to)));

        PutWaits Measure(Func<long, long, long> length)
        {
            long[] took = [.. puts.Select(put => length(put.Start, put.End)).Order()];
            long[] answers = [began, .. puts.Select(static put => put.End).Order()];
            return new PutWaits(
                took[took.Length / 2] / 1e3, took[(int)(took.Length * 0.999)] / 1e3, took[^1] / 1e3,
                answers.Zip(answers.Skip(1), length).Max() / 1e3);
        }
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        if (_load is { } load)
            await load.DisposeAsync();
        _load = null;
    }

    private async Task<long> RevisionAsync()
    {
        using var client = new EtcdClient(server.ClientUrl);
        return (await client.StatusAsync()).Answer.Header.Revision;
    }

    /// <summary>
    /// Parses h2load's log: start in µs since the epoch, HTTP status and duration in µs. The last line can be
    /// truncated.
    /// </summary>
    private IEnumerable<(long Start, long End)> Puts() =>
        from line in File.ReadLines(_log)
        let fields = line.Split('\t')
        where fields.Length == 3 && fields[1] == "200" && fields[2].Length > 0
        select (Parse(fields[0]), Parse(fields[0]) + Parse(fields[2]));

    private static long Parse(string text) => long.Parse(text, CultureInfo.InvariantCulture);
}

/// <summary>Put latencies in milliseconds. <c>Gap</c> is the longest time without any response.</summary>
internal sealed record PutWaits(double P50, double P999, double Max, double Gap);
