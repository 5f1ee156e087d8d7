namespace EtcdNet.Hosting;

/// <summary>The states that a member reports to systemd. Units of Type=notify wait for READY=1.</summary>
internal static class ServiceStates
{
    /// <summary>The service is ready.</summary>
    public const string Ready = "READY=1";

    /// <summary>Extends the startup timeout by 90 seconds, which is systemd's default timeout.</summary>
    public const string StillStarting = "EXTEND_TIMEOUT_USEC=90000000";

    /// <summary>The text that <c>systemctl status</c> shows while a restarted member waits for its cluster.</summary>
    public const string Rejoining = "STATUS=Waiting to find a leader and catch up with the cluster";

    /// <summary>Clears the text that <c>systemctl status</c> shows.</summary>
    public const string NoStatus = "STATUS=";

    /// <summary>The service is going down.</summary>
    public const string Stopping = "STOPPING=1";
}
