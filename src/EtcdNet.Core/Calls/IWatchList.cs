using EtcdNet.Protocol.Etcdnetpb;

namespace EtcdNet.Core.Calls;

/// <summary>The active watches of one stream. Any thread may list them, also after the stream has ended.</summary>
public interface IWatchList
{
    /// <summary>Copies the key ranges of the first watches, and returns the number of all watches.</summary>
    /// <param name="ranges">Receives the ranges.</param>
    /// <param name="countMax">The maximum number of ranges to add.</param>
    /// <param name="keyBytesMax">The length at which keys are truncated.</param>
    int List(ICollection<WatchedRange> ranges, int countMax, int keyBytesMax);
}
