using EtcdNet.Core.Calls;
using EtcdNet.Core.Consensus.Proposals;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Auth;
using Serilog;

namespace EtcdNet.Core.Services;

/// <summary>
/// Logs each change that a client makes to users, roles, members or alarms, with its subject, user and client address.
/// The member that received the request writes the line.
/// </summary>
internal sealed class AuditLog(ILogger log)
{
    private readonly ILogger _log = log.ForContext<AuditLog>();

    /// <summary>Logs an applied request if it is an audited change.</summary>
    public void Note(InternalRaftRequest request, CallContext call)
    {
        if (SubjectOf(request) is { } subject)
            Note(RequestFormatter.Operation(request), subject, request.Header?.Username ?? "", call);
    }

    /// <summary>
    /// Awaits a change, and writes an audit line if it fails in a way that leaves open whether it was applied.
    /// </summary>
    public async ValueTask<T> WatchAsync<T>(ValueTask<T> change, InternalRaftRequest request, CallContext call)
    {
        try
        {
            return await change.ConfigureAwait(false);
        }
        catch (Exception error) when (ProposalErrors.MayHaveBeenApplied(error) && SubjectOf(request) is { } subject)
        {
            NoteUncertain(RequestFormatter.Operation(request), subject, request.Header?.Username ?? "", call);
            throw;
        }
    }

    /// <summary>
    /// Awaits a membership change, and writes an audit line if it fails in a way that leaves open whether it was
    /// applied.
    /// </summary>
    public async ValueTask WatchAsync(ValueTask change, string name, string subject, Caller caller, CallContext call)
    {
        try
        {
            await change.ConfigureAwait(false);
        }
        catch (Exception error) when (ProposalErrors.MayHaveBeenApplied(error))
        {
            NoteUncertain(name, subject, caller.Name, call);
            throw;
        }
    }

    /// <summary>Logs a membership change.</summary>
    public void Note(string change, string subject, Caller caller, CallContext call) => Note(change, subject, caller.Name, call);

    /// <param name="change">The RPC name.</param>
    /// <param name="subject">What was changed.</param>
    /// <param name="user">The user name; empty while authentication is disabled.</param>
    /// <param name="call">The client's call.</param>
    private void Note(string change, string subject, string user, CallContext call) =>
        _log.ForContext("change", change).ForContext("subject", subject).ForContext("user", user).ForContext("remote", call.Remote).Information("audit");

    private void NoteUncertain(string change, string subject, string user, CallContext call) =>
        new AuditLog(_log.ForContext("outcome", "unknown")).Note(change, subject, user, call);

    private static string? SubjectOf(InternalRaftRequest request) => request switch
    {
        { AuthEnable: not null } or { AuthDisable: not null } => "",
        { AuthUserAdd: { } add } => add.Name,
        { AuthUserDelete: { } delete } => delete.Name,
        { AuthUserChangePassword: { } change } => change.Name,
        { AuthUserGrantRole: { } grant } => $"{grant.User}: {grant.Role}",
        { AuthUserRevokeRole: { } revoke } => $"{revoke.Name}: {revoke.Role}",
        { AuthRoleAdd: { } add } => add.Name,
        { AuthRoleDelete: { } delete } => delete.Role,
        { AuthRoleGrantPermission: { Perm: { } granted } grant } =>
            $"{grant.Name}: {granted.PermType.ToString().ToUpperInvariant()} {RequestFormatter.Of(new RangeRequest { Key = granted.Key, RangeEnd = granted.RangeEnd })}",
        { AuthRoleRevokePermission: { } revoke } => $"{revoke.Role}: {RequestFormatter.Of(new RangeRequest { Key = revoke.Key, RangeEnd = revoke.RangeEnd })}",
        { Alarm: { Action: not AlarmRequest.Types.AlarmAction.Get } alarm } =>
            $"{alarm.Action.ToString().ToUpperInvariant()} {alarm.Alarm.ToString().ToUpperInvariant()} of {alarm.MemberID:x}",
        _ => null,
    };
}
