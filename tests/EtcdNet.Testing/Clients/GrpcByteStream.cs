using EtcdNet.Protocol;

namespace EtcdNet.Testing.Clients;

/// <summary>
/// An untyped streaming call. Only one read may be in progress at a time; sending is independent of reading.
/// </summary>
public sealed class GrpcByteStream : IDisposable
{
    private static readonly TimeSpan _readLimit = TimeSpan.FromSeconds(15);
    private readonly string _path;
    private readonly StreamedRequests _requests;
    private readonly Task<HttpResponseMessage> _response;
    private Stream? _body;

    internal GrpcByteStream(string path, StreamedRequests requests, Task<HttpResponseMessage> response)
    {
        _path = path;
        _requests = requests;
        _response = response;
    }

    /// <summary>The call's final status, available after <see cref="ReadAsync"/> returns null.</summary>
    public (GrpcStatus Status, string Message)? End { get; private set; }

    /// <summary>Sends a framed message.</summary>
    public void Send(byte[] frame) => _requests.Send(frame);

    /// <summary>Half-closes: nothing more will be sent.</summary>
    public void CompleteRequests() => _requests.Complete();

    /// <summary>Reads the next response body. Returns null at the end of the call.</summary>
    /// <exception cref="TimeoutException">No response arrived within the limit (default 15 s).</exception>
    public async Task<byte[]?> ReadAsync(TimeSpan? limit = null)
    {
        using var cancel = new CancellationTokenSource(limit ?? _readLimit);
        try
        {
            var response = await _response.WaitAsync(cancel.Token);
            _body ??= await response.Content.ReadAsStreamAsync(cancel.Token);
            var message = await GrpcFrames.ReadAsync(_body, cancel.Token);
            if (message is null)
                End = GrpcFrames.Status(response);
            return message;
        }
        catch (OperationCanceledException) when (cancel.IsCancellationRequested)
        {
            throw new TimeoutException($"nothing came on the stream {_path}");
        }
    }

    /// <summary>Closes the call. If it is still in progress, the server sees a cancellation.</summary>
    public void Dispose()
    {
        _requests.Complete();
        _body?.Dispose();
        if (_response.IsCompletedSuccessfully)
            _response.Result.Dispose();
    }
}
