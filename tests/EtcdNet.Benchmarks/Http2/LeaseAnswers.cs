using EtcdNet.Protocol.Etcdserverpb;

namespace EtcdNet.Benchmarks.Http2;

/// <summary>Checks lease keep-alive responses.</summary>
internal static class LeaseAnswers
{
    /// <summary>Implements <see cref="DuplexLoad.AnswerReader"/>.</summary>
    /// <exception cref="InvalidOperationException">The lease no longer exists.</exception>
    public static (bool IsAnswer, int Events) Read(ReadOnlySpan<byte> message)
    {
        var answer = LeaseKeepAliveResponse.Parser.ParseFrom(message);
        return answer.TTL > 0 ? (true, 0) : throw new InvalidOperationException($"lease {answer.ID} is gone");
    }
}
