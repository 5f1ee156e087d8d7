using EtcdNet.Core.History;
using EtcdNet.Peer.Transport;
using Microsoft.AspNetCore.Http;

namespace EtcdNet.Peer.Endpoints.Access;

/// <summary>
/// Watches the peer port of a member that began alone and empty, and stops the member once there is
/// <see cref="WipeEvidence"/>. Members of all versions keep dialling Raft streams to a missing peer. Thread-safe.
/// </summary>
internal sealed class WipeDetector(PeerTransport transport, IPeerAccess access, MemberHistory history)
{
    // Requests can name any member ID, so the number of inquiries needs a limit.
    private const int InquiriesMax = 16;

    private readonly Dictionary<ulong, Task> _inquiries = [];

    private readonly WipeEvidence _evidence = new(
        () => access.Members, transport.Options.MemberId, transport.Receiver.IsRemoved,
        new MemberSurvey(transport).AskAsync, transport.Options.Time);

    /// <summary>Completes when the unknown members that have called so far have been examined.</summary>
    public Task Pending
    {
        get
        {
            lock (_inquiries)
                return Task.WhenAll(_inquiries.Values);
        }
    }

    /// <summary>Examines the sender of a request in the background. It does not affect the response.</summary>
    public void Observe(HttpContext context)
    {
        // Until the member has caught up, it may not have applied the addition of the caller.
        if (history is not { Record: { MayBeWiped: true, IsWiped: false }, IsCurrent: true })
            return;
        IHeaderDictionary headers = context.Request.Headers;
        if (context.Request.Path.Value?.StartsWith(RaftEndpoints.StreamPath, StringComparison.Ordinal) != true
            || headers[PeerHeaders.ClusterId] != PeerHeaders.Hex(transport.Options.ClusterId)
            || !PeerHeaders.TryParseId(headers[PeerHeaders.To], out ulong called)
            || !PeerHeaders.TryParseId(headers[PeerHeaders.From], out ulong caller) || !_evidence.IsStranger(caller)
            || (context.Connection.ClientCertificate is { } shown && access.Describe(shown).IsLimitedUser))
            return;
        string[] urls = headers[PeerHeaders.PeerUrls].ToString().Split(',');
        lock (_inquiries)
        {
            foreach ((ulong asked, Task inquiry) in _inquiries)
            {
                if (inquiry.IsCompleted)
                    _inquiries.Remove(asked);
            }
            if (_inquiries.Count < InquiriesMax && !_inquiries.ContainsKey(caller))
                _inquiries[caller] = Task.Run(() => InquireAsync(caller, called, urls));
        }
    }

    private async Task InquireAsync(ulong caller, ulong called, string[] urls)
    {
        try
        {
            // A cluster that calls this early is the older one, whatever the hosts' clocks say.
            EmptyBeginning began = history.HasJustBegun ? EmptyBeginning.Latest : EmptyBeginning.Of(history.Record);
            if (await _evidence.IsProvenAsync(caller, called, urls, began).ConfigureAwait(false))
                await history.MarkWipedAsync().ConfigureAwait(false);
        }
        catch (ObjectDisposedException)
        {
            // The member has stopped.
        }
    }
}
