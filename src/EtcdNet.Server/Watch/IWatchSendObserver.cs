namespace EtcdNet.Server.Watch;

/// <summary>
/// Receives the time that streams take to write their responses. A stream reports once per batch of responses, for each
/// kind that the batch contains, so the cost does not grow with its watchers. Called on any thread.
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
