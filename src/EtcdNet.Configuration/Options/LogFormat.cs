namespace EtcdNet.Configuration.Options;

/// <summary>The format of log lines.</summary>
public enum LogFormat
{
    /// <summary>One JSON object per line.</summary>
    Json,

    /// <summary>Columns separated by tabs, the fields as JSON at the end.</summary>
    Console,
}
