namespace EtcdNet.Core.Watch;

/// <summary>
/// Receives the time that streams take to write their responses. A batch is the responses that a stream writes and then
/// flushes together. The stream reports each batch once for each kind of response in it (events, control, progress), so
/// the cost of reporting does not grow with the number of watchers. Called on any thread.
/// </summary>
internal interface IWatchSendObserver
{
    /// <summary>Reports a batch that contained <paramref name="count"/> events.</summary>
    void EventsSent(long count, TimeSpan took);

    /// <summary>Reports a batch that contained responses to create or cancel a watcher.</summary>
    void ControlSent(TimeSpan took);

    /// <summary>Reports a batch that contained progress notifications.</summary>
    void ProgressSent(TimeSpan took);
}
