using Grpc.Core;

namespace EtcdNet.Client;

/// <summary>A compaction has removed the revision that a watch or a list needs.</summary>
public sealed class CompactedException : EtcdClientException
{
    internal CompactedException(long compactRevision, string message)
        : base(StatusCode.OutOfRange, message) => CompactRevision = compactRevision;

    /// <summary>The oldest revision that is still available; zero if the member has not reported it.</summary>
    public long CompactRevision { get; }
}
