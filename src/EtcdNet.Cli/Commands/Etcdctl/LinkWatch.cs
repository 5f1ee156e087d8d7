using EtcdNet.Client;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Mvccpb;
using EtcdNet.StateMachine.Errors;

namespace EtcdNet.Cli.Commands.Etcdctl;

/// <summary><c>etcdctl watch</c>.</summary>
internal sealed class LinkWatch(CommandCall call) : WatchCommand(call)
{
    protected override bool AnnouncesProgress => true;

    protected override (string[] Keys, string[] Program) Divide(
        string[] keys, string[] program, bool hasSeparator, bool hasPreset)
    {
        if (hasSeparator && program.Length == 0)
            throw new ExitException(ExitException.BadArguments, $"{BadCount} (found separator --, but no commands)");
        if (hasPreset && keys.Length > 0)
            throw new ExitException(ExitException.BadArguments, $"{BadCount} (found conflicting environment key)");
        return (keys.Length > 2 ? keys[..1] : keys, program);
    }

    protected override int EndOfInput() =>
        throw new ExitException(ExitException.InvalidInput, "error reading watch request line: EOF");

    protected override WatchResponse OnCanceled(ResumingWatch watch, WatchResponse last)
    {
        string reason = last.CompactRevision != 0 ? EtcdError.Compacted.Message : last.CancelReason;
        Call.Terminal.ErrorStream.WriteLine($"watch was canceled ({reason})");
        return last.Created ? new WatchResponse { Header = new(), Canceled = true } : last;
    }

    // The revision of the response is later than that of a past event.
    protected override long RevisionOf(Event change, ResponseHeader header) => header.Revision;
}
