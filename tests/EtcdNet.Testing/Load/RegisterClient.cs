using System.Diagnostics;
using System.Globalization;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Histories;
using EtcdNet.Testing.Simulated;
using Google.Protobuf;

namespace EtcdNet.Testing.Load;

/// <summary>
/// A client that runs sequential operations on shared registers and switches members when a call fails. It never
/// retries a write with an unknown outcome. Not thread-safe.
/// </summary>
public sealed class RegisterClient(string name, int seed, Endpoints endpoints, Registers registers, LoadProgress progress) : IDisposable
{
    private static readonly TimeSpan _callLimit = TimeSpan.FromSeconds(4);
    private readonly Random _random = new(seed);
    private int _turn = seed;
    private int _calls;
    private EtcdClient? _client;

    /// <summary>The recorded operations. Read them only after <see cref="RunAsync"/> completes.</summary>
    public List<ClientOperation> Operations { get; } = [];

    /// <summary>The shortest interval between operations.</summary>
    public TimeSpan Pace { get; init; } = TimeSpan.FromMilliseconds(8);

    /// <summary>If set, sends the calls, and decides on their members, retries and deadlines.</summary>
    public GoClient? Through { get; init; }

    /// <summary>Runs operations until canceled, and lets the call in progress finish.</summary>
    public async Task RunAsync(CancellationToken stop)
    {
        using var timer = new PeriodicTimer(Pace);
        while (!stop.IsCancellationRequested)
        {
            await StepAsync();
            await timer.WaitForNextTickAsync(CancellationToken.None);
        }
    }

    /// <inheritdoc/>
    public void Dispose() => _client?.Dispose();

    private async Task StepAsync()
    {
        // Switch members periodically to spread the load.
        if (++_calls % 100 == 0)
            MoveOn();
        (string key, int slot) = registers.Choose(_random);
        int kind = _random.Next(100);
        long value = kind < 45 ? 0 : Registers.NextValue();
        long expected = kind is >= 75 ? registers.Guess(slot) : 0;
        RegisterAction action = kind switch { < 40 => RegisterAction.Read, < 75 => RegisterAction.Write, _ => RegisterAction.Swap };
        var asked = new RegisterOperation(name, action, value, expected, Stopwatch.GetTimestamp(), long.MaxValue);
        try
        {
            ClientOperation? done = action switch
            {
                RegisterAction.Read => await ReadAsync(key, asked, isSerializable: kind < 5),
                RegisterAction.Write when value == 0 => await DeleteAsync(key, asked),
                RegisterAction.Write => await PutAsync(key, asked),
                _ => await SwapAsync(key, asked),
            };
            if (done is null)
            {
                Leave(key, asked);
                return;
            }

            Operations.Add(done);
            registers.Saw(slot, done.Register.Value);
            progress.Acknowledged(done.IsWrite);
        }
        catch (Exception error) when (CallFailure.IsBroken(error))
        {
            if (CallFailure.IsUnsent(error))
                MoveOn();
            else
                Leave(key, asked);
        }
    }

    private async Task<ClientOperation?> ReadAsync(string key, RegisterOperation asked, bool isSerializable)
    {
        var request = new RangeRequest { Key = ByteString.CopyFromUtf8(key), Serializable = isSerializable };
        RangeResponse? answer = await CallAsync<RangeResponse>("Range", request);
        return answer is null ? null : Done(key, asked with { Value = ValueOf(answer) }, answer.Header) with { IsSerializable = isSerializable };
    }

    private async Task<ClientOperation?> PutAsync(string key, RegisterOperation asked)
    {
        var request = new PutRequest { Key = ByteString.CopyFromUtf8(key), Value = Text(asked.Value) };
        PutResponse? answer = await CallAsync<PutResponse>("Put", request);
        return answer is null ? null : Done(key, asked, answer.Header);
    }

    private async Task<ClientOperation?> DeleteAsync(string key, RegisterOperation asked)
    {
        var request = new DeleteRangeRequest { Key = ByteString.CopyFromUtf8(key) };
        DeleteRangeResponse? answer = await CallAsync<DeleteRangeResponse>("DeleteRange", request);
        return answer is null ? null : Done(key, answer.Deleted == 0 ? asked with { Action = RegisterAction.Read } : asked, answer.Header);
    }

    private async Task<ClientOperation?> SwapAsync(string key, RegisterOperation asked)
    {
        ByteString bytes = ByteString.CopyFromUtf8(key);
        var request = new TxnRequest();
        request.Compare.Add(asked.Expected == 0
            ? new Compare { Key = bytes, Target = Compare.Types.CompareTarget.Create, Result = Compare.Types.CompareResult.Equal, CreateRevision = 0 }
            : new Compare { Key = bytes, Target = Compare.Types.CompareTarget.Value, Result = Compare.Types.CompareResult.Equal, Value = Text(asked.Expected) });
        request.Success.Add(new RequestOp { RequestPut = new PutRequest { Key = bytes, Value = Text(asked.Value) } });
        request.Failure.Add(new RequestOp { RequestRange = new RangeRequest { Key = bytes } });
        TxnResponse? answer = await CallAsync<TxnResponse>("Txn", request);
        if (answer is null)
            return null;
        return answer.Succeeded
            ? Done(key, asked, answer.Header)
            : Done(key, asked with { Action = RegisterAction.Read, Value = ValueOf(answer.Responses[0].ResponseRange) }, answer.Header);
    }

    private async Task<T?> CallAsync<T>(string method, IMessage request)
        where T : class, IMessage<T>, new()
    {
        if (Through is not null)
            return Answer(await Through.CallAsync<T>($"KV/{method}", request));
        _client ??= endpoints.Connect(_turn);
        using var limit = new CancellationTokenSource(_callLimit);
        return Answer(await _client.Grpc.CallAsync<T>($"/etcdserverpb.KV/{method}", request, limit.Token));
    }

    /// <summary>Returns the response, or null if the call failed or its outcome is unknown.</summary>
    /// <exception cref="HistoryException">The call failed with an error that no injected fault explains.</exception>
    private T? Answer<T>(GrpcReply<T> reply)
        where T : class => reply.Status switch
        {
            GrpcStatus.OK => reply.Answer,
            GrpcStatus.Unavailable or GrpcStatus.DeadlineExceeded or GrpcStatus.ResourceExhausted or GrpcStatus.Canceled => null,
            // etcd returns these errors for a write during a leadership transfer or member removal.
            GrpcStatus.Unknown when reply.Message is "raft proposal dropped" or "raft: stopped" => null,
            // etcd returns this error if it notices the deadline before the client does.
            GrpcStatus.Unknown when reply.Message is "context deadline exceeded" => null,
            _ => throw new HistoryException($"{name} was refused with {reply.Status}: {reply.Message}"),
        };

    private void Leave(string key, RegisterOperation asked)
    {
        if (asked.Action != RegisterAction.Read)
            Operations.Add(new ClientOperation(key, asked, 0));
        MoveOn();
    }

    private void MoveOn()
    {
        _client?.Dispose();
        _client = null;
        _turn++;
    }

    private static ClientOperation Done(string key, RegisterOperation asked, ResponseHeader header) =>
        new(key, asked with { Returned = Stopwatch.GetTimestamp() }, header.Revision);

    private static ByteString Text(long value) => ByteString.CopyFromUtf8(value.ToString(CultureInfo.InvariantCulture));

    private static long ValueOf(RangeResponse answer) => answer.Kvs.Count == 0 ? 0 : long.Parse(answer.Kvs[0].Value.ToStringUtf8(), CultureInfo.InvariantCulture);
}
