using EtcdNet.Raft;
using Serilog;
using Serilog.Events;

namespace EtcdNet.Core.Consensus.Loop;

/// <summary>Forwards the Raft core's log messages to the process log.</summary>
internal sealed class RaftLogAdapter(ILogger log) : IRaftLogger
{
    private readonly ILogger _log = log.ForContext<RaftNode>();

    public bool IsEnabled(RaftLogLevel level) => _log.IsEnabled(ToSerilog(level));

    public void Write(RaftLogLevel level, string text) => _log.Write(ToSerilog(level), "{RaftMessage:l}", text);

    private static LogEventLevel ToSerilog(RaftLogLevel level) => level switch
    {
        // At info level the core logs every election step and, with writes in flight, nearly every batch. The Raft loop
        // logs the events that operators need.
        RaftLogLevel.Debug or RaftLogLevel.Info => LogEventLevel.Debug,
        RaftLogLevel.Warn => LogEventLevel.Warning,
        _ => LogEventLevel.Error,
    };
}
