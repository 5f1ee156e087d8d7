using System.Runtime.CompilerServices;
using System.Text;
using EtcdNet.Core.Calls;
using EtcdNet.Core.Consensus.Proposals;
using EtcdNet.Core.Logging;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Auth;
using EtcdNet.StateMachine.Errors;
using Google.Protobuf;
using Serilog;

namespace EtcdNet.Core.Audit;

/// <summary>
/// Records who changed which keys. The member that proposes a write notes it after the applier has answered, so the
/// audit delays neither Raft nor the applier. Thread-safe.
/// </summary>
internal sealed class KeyAudit
{
    private const int ChangesBytesMax = 128 << 10;

    // Anyone can send forbidden writes, and they must not push the changes out of the rotated files.
    private const int DeniedBytesMax = 1 << 10;
    private const int DeniedLinesMax = 100;

    private readonly Action<byte[]>? _output;
    private readonly AuditFormatter _formatter;
    private readonly Func<CallContext, ValueTask<Caller>> _identify;
    private readonly AuditScope _changes;
    private readonly AuditScope _denials = new(DeniedBytesMax, []);
    private readonly LogThrottle _denialThrottle;
    private readonly DeletionLog _deletions;

    /// <param name="output">Receives each line, and must not block; null without an audit log.</param>
    /// <param name="excluded">The prefixes whose changes the audit log omits.</param>
    /// <param name="formatter">Formats the lines.</param>
    /// <param name="identify">Finds the user of a write that was denied before it was proposed.</param>
    /// <param name="time">The clock.</param>
    /// <param name="log">The process log.</param>
    public KeyAudit(
        Action<byte[]>? output, IEnumerable<string> excluded, AuditFormatter formatter,
        Func<CallContext, ValueTask<Caller>> identify, TimeProvider time, ILogger log)
    {
        (_output, _formatter, _identify) = (output, formatter, identify);
        _changes = new AuditScope(ChangesBytesMax, [.. excluded.Select(Encoding.UTF8.GetBytes)]);
        _denialThrottle = new LogThrottle(time, DeniedLinesMax)
        {
            Summary = count => log.ForContext<KeyAudit>()
                .Warning("omitted {Omitted} audit lines of forbidden writes", count),
        };
        _deletions = new DeletionLog(formatter, time, log);
    }

    /// <summary>Throws if the local auth state forbids a proposal; null permits all.</summary>
    public Action<InternalRaftRequest>? Authorize { get; init; }

    /// <summary>Returns the outcome of a write, and audits it if necessary.</summary>
    /// <param name="outcome">The pending write.</param>
    /// <param name="request">Its proposal.</param>
    /// <param name="call">The client's call; null if a lease has expired.</param>
    public ValueTask<IMessage> WatchAsync(
        ValueTask<IMessage> outcome, InternalRaftRequest request, CallContext? call) =>
        _output is not null || (call is not null && request.LeaseRevoke is not null)
            || DeletionLog.NamesSeveral(request)
            ? AwaitAndNoteAsync(outcome, request, call)
            : outcome;

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<IMessage> AwaitAndNoteAsync(
        ValueTask<IMessage> outcome, InternalRaftRequest request, CallContext? call)
    {
        IMessage response;
        try
        {
            response = await outcome.ConfigureAwait(false);
        }
        catch (Exception error) when (ProposalErrors.MayHaveBeenApplied(error))
        {
            // A deadline can end the wait before the applier denies the write.
            var write = new AuditEvent(request, null, call, "unknown");
            if (IsPermitted(request))
                Note(write);
            else if (_output is not null && _denialThrottle.TryAdmit(null, out long skipped))
                Write(write with { Omitted = skipped }, _denials);
            throw;
        }
        catch (EtcdException error) when (_output is not null && call is not null && IsDenial(error))
        {
            if (_denialThrottle.TryAdmit(null, out long omitted))
            {
                request.Header ??= new RequestHeader { Username = await UserOfAsync(call).ConfigureAwait(false) };
                Write(new AuditEvent(request, null, call, "denied") { Omitted = omitted }, _denials);
            }
            throw;
        }
        Note(new AuditEvent(request, response, call, "ok"));
        return response;
    }

    private void Note(in AuditEvent write)
    {
        Write(write, _changes);
        if (write.Call is not null)
            _deletions.Note(write);
    }

    private void Write(in AuditEvent write, AuditScope scope)
    {
        if (_output is not null && _formatter.Format(write, scope) is { } line)
            _output(line);
    }

    private bool IsPermitted(InternalRaftRequest request)
    {
        try
        {
            Authorize?.Invoke(request);
            return true;
        }
        catch (EtcdException)
        {
            return false;
        }
    }

    private async ValueTask<string> UserOfAsync(CallContext call)
    {
        try
        {
            return (await _identify(call).ConfigureAwait(false)).Name;
        }
        catch (Exception error) when (error is EtcdException or OperationCanceledException)
        {
            return "";
        }
    }

    private static bool IsDenial(EtcdException error) =>
        error.Code is GrpcStatus.PermissionDenied or GrpcStatus.Unauthenticated
        || error.Message == EtcdError.UserEmpty.Message;
}
