namespace EtcdNet.Benchmarks.Http2;

/// <summary>Receives the stream events of a <see cref="LoadConnection"/>. Calls are never concurrent.</summary>
internal interface IFrameSink
{
    /// <summary>Receives bytes of a response body.</summary>
    void OnData(int stream, ReadOnlySpan<byte> bytes);

    /// <summary>Called when the server closes or resets the stream.</summary>
    void OnEnd(int stream);
}
