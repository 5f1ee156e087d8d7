using System.Buffers;
using System.Net;
using System.Net.Http.Headers;
using System.Net.Sockets;
using System.Net.WebSockets;
using System.Text;
using EtcdNet.Protocol;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Load;

namespace EtcdNet.Cluster.Tests.Overload;

/// <summary>How a client sends and receives. A probe is fast, and leaves a stream as soon as it has worked.</summary>
internal enum Pace { Fast, SlowUpload, UnfinishedUpload, SlowDownload, NoDownload, Vanishing, Probe }

/// <summary>How a call ended. Denied is any error response to a client without a token.</summary>
internal enum Outcome { Succeeded, Rejected, Denied, Disconnected, Abandoned }

/// <summary>One request, sent at a given pace. The response is discarded as it arrives.</summary>
internal sealed class LoadCall(LoadRequest request, LoadConnection connection, Pace pace, string? token)
{
    private const int PieceBytes = 16 << 10;
    private static readonly TimeSpan s_pause = TimeSpan.FromMilliseconds(200);
    private long? _received;
    private string _beginning = "";

    /// <summary>The error with which the call ended, if any.</summary>
    public string? Error { get; private set; }

    private bool HasStreamed => Error is null && _received >= request.StreamBytes;

    public async Task<Outcome> RunAsync(TimeSpan patience, CancellationToken stop)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(stop);
        limit.CancelAfter(patience);
        try
        {
            await (request.Wire == Wire.WebSocket ? WebSocketAsync(limit.Token) : HttpAsync(limit.Token));
        }
        catch (Exception error) when (
            CallFailure.IsBroken(error) || error is WebSocketException or SocketException or ObjectDisposedException)
        {
            if (limit.IsCancellationRequested)
                return HasStreamed ? Outcome.Succeeded : Outcome.Abandoned;
            Error = error.GetBaseException().Message;
            return Outcome.Disconnected;
        }

        if (_received < request.StreamBytes)
            Error ??= "the stream ended early";
        if (Error is null || (request.Error is { } expected && Error.Contains(expected)))
            return Outcome.Succeeded;
        return token is null ? Outcome.Denied : Outcome.Rejected;
    }

    private IEnumerable<(string Name, string Value)> Headers()
    {
        if (token is not null && request.Error != RpcSamples.NoUser)
            yield return (request.Wire == Wire.Grpc ? "token" : "Authorization", token);
        if (request.Wire == Wire.Grpc)
            yield return ("te", "trailers");
        if (request.Header is { } header)
            yield return header;
    }

    private async Task HttpAsync(CancellationToken stop)
    {
        bool isGrpc = request.Wire == Wire.Grpc;
        using var message = new HttpRequestMessage(request.Verb, new Uri(connection.Member, request.Path))
        {
            Version = isGrpc ? HttpVersion.Version20 : connection.Version,
            VersionPolicy = HttpVersionPolicy.RequestVersionExact,
        };
        foreach ((string name, string value) in Headers())
            message.Headers.TryAddWithoutValidation(name, value);
        if (request.Body is not null)
        {
            string type = isGrpc ? "grpc" : request.Path.StartsWith("/v2/") ? "x-www-form-urlencoded" : "json";
            message.Content = new PacedContent(this, request.Body(), hasLength: !isGrpc);
            message.Content.Headers.ContentType = new MediaTypeHeaderValue($"application/{type}");
        }

        using HttpResponseMessage response = await connection.Http.SendAsync(message, stop);
        if (response.StatusCode >= HttpStatusCode.BadRequest)
            Error = $"HTTP {(int)response.StatusCode}";
        await using Stream body = await response.Content.ReadAsStreamAsync(stop);
        bool hasEnded = await DownloadAsync(buffer => body.ReadAsync(buffer, stop), stop);
        if (response.StatusCode >= HttpStatusCode.BadRequest)
            Error = $"HTTP {(int)response.StatusCode} {_beginning}";
        else if (isGrpc && hasEnded && GrpcFrames.Status(response) is (not GrpcStatus.OK and var status, var text))
            Error = $"{status}: {text}";
    }

    private async Task WebSocketAsync(CancellationToken stop)
    {
        using var socket = new ClientWebSocket();
        socket.Options.HttpVersion = connection.Version;
        socket.Options.HttpVersionPolicy = HttpVersionPolicy.RequestVersionOrLower;
        foreach ((string name, string value) in Headers())
            socket.Options.SetRequestHeader(name, value);
        await socket.ConnectAsync(new Uri($"wss://{connection.Member.Authority}{request.Path}"), connection.Http, stop);
        await UploadAsync(
            request.Body!(), (piece, isLast) => socket.SendAsync(piece, WebSocketMessageType.Text, isLast, stop), stop);
        if (await DownloadAsync(ReceiveAsync, stop) && socket.CloseStatus != WebSocketCloseStatus.NormalClosure)
            Error ??= $"{socket.CloseStatus}: {socket.CloseStatusDescription}";

        async ValueTask<int> ReceiveAsync(Memory<byte> buffer)
        {
            int count = 0;
            while (count == 0 && socket.CloseStatus is null)
                count = (await socket.ReceiveAsync(buffer, stop)).Count;
            return count;
        }
    }

    private async Task UploadAsync(
        ReadOnlyMemory<byte> body, Func<ReadOnlyMemory<byte>, bool, ValueTask> send, CancellationToken stop)
    {
        bool isSlow = pace is Pace.SlowUpload or Pace.UnfinishedUpload;
        int pieceBytes = pace == Pace.SlowUpload ? Math.Min((body.Length / 4) + 1, 4 * PieceBytes) : 4 * PieceBytes;
        while (body.Length > (isSlow ? 1 : pieceBytes))
        {
            int count = Math.Min(pieceBytes, body.Length - 1);
            await send(body[..count], false);
            body = body[count..];
            if (pace == Pace.SlowUpload)
                await SimulatedDelay.PassAsync(s_pause, stop);
        }

        if (pace == Pace.UnfinishedUpload)
            await SimulatedDelay.PassAsync(Timeout.InfiniteTimeSpan, stop);
        await send(body, true);
    }

    /// <summary>Reads the response, and returns whether it has ended.</summary>
    private async Task<bool> DownloadAsync(Func<Memory<byte>, ValueTask<int>> receive, CancellationToken stop)
    {
        if (pace == Pace.NoDownload)
        {
            if (!connection.IsShared)
                connection.StopReading();
            await SimulatedDelay.PassAsync(Timeout.InfiniteTimeSpan, stop);
        }

        using IMemoryOwner<byte> buffer = MemoryPool<byte>.Shared.Rent(PieceBytes);
        _received = 0;
        while (pace != Pace.Probe || !HasStreamed)
        {
            int count = await receive(buffer.Memory);
            if (count == 0)
                return true;
            if (_received == 0 && request.Wire != Wire.Grpc)
            {
                _beginning = Encoding.UTF8.GetString(buffer.Memory.Span[..Math.Min(count, 150)]).Trim();
                if (_beginning.StartsWith("{\"error\"") || _beginning.StartsWith("{\"code\""))
                    Error = _beginning;
            }

            _received += count;
            if (pace == Pace.SlowDownload)
                await SimulatedDelay.PassAsync(s_pause, stop);
        }

        return false;
    }

    private sealed class PacedContent(LoadCall call, byte[] body, bool hasLength) : HttpContent
    {
        protected override Task SerializeToStreamAsync(Stream stream, TransportContext? context) =>
            SerializeToStreamAsync(stream, context, CancellationToken.None);

        protected override Task SerializeToStreamAsync(
            Stream stream, TransportContext? context, CancellationToken cancellationToken)
        {
            return call.UploadAsync(body, SendAsync, cancellationToken);

            async ValueTask SendAsync(ReadOnlyMemory<byte> piece, bool isLast)
            {
                await stream.WriteAsync(piece, cancellationToken);
                if (!isLast)
                    await stream.FlushAsync(cancellationToken);
            }
        }

        protected override bool TryComputeLength(out long length)
        {
            length = body.Length;
            return hasLength;
        }
    }
}
