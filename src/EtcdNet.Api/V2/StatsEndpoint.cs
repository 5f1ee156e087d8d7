using System.Text;
using EtcdNet.Api.Http;
using EtcdNet.Configuration;
using EtcdNet.Core;
using EtcdNet.Core.Consensus.Proposals;
using EtcdNet.Core.V2;
using EtcdNet.Peer.Transport;
using EtcdNet.Runtime;
using Microsoft.AspNetCore.Http;

namespace EtcdNet.Api.V2;

/// <summary>Serves /v2/stats, and collects the peer statistics that it reports.</summary>
internal sealed class StatsEndpoint : IPeerObserver
{
    private readonly RunningMember _member;
    private readonly string _name;
    private readonly TimeProvider _time;
    private readonly ulong _id;
    private readonly DateTimeOffset _started;
    private readonly Lock _gate = new();
    private readonly Dictionary<ulong, FollowerStatistics> _followers = [];
    private ulong _leader;
    private DateTimeOffset _leaderSince;
    private long _leaderTimestamp;
    private long _sent;
    private long _received;

    public StatsEndpoint(RunningMember member, string name, TimeProvider time)
    {
        (_member, _name, _time) = (member, name, time);
        _id = member.Status.Current.MemberId;
        _started = _leaderSince = WallClock.Now(time);
        _leaderTimestamp = time.GetTimestamp();
    }

    public void AppendSent(ulong peer)
    {
        lock (_gate)
        {
            NoteLeader(_id);
            _sent++;
            Follower(peer).Appends++;
        }
    }

    public void AppendReceived(ulong peer)
    {
        lock (_gate)
        {
            NoteLeader(peer);
            _received++;
        }
    }

    public void Probed(ulong peer, TimeSpan? roundTrip)
    {
        lock (_gate)
        {
            if (roundTrip is { } took)
                Follower(peer).AddLatency(took.TotalMilliseconds);
            else
                Follower(peer).FailedProbes++;
        }
    }

    /// <summary>Handles a request. The name is self, leader or store.</summary>
    public Task HandleAsync(HttpContext context, string name)
    {
        if (!HttpResponseWriter.AllowGet(context))
            return Task.CompletedTask;
        ConsensusStatus status = _member.Status.Current;
        if (name == "leader" && !status.IsLeader)
            return V2Responses.WriteErrorAsync(context, StatusCodes.Status403Forbidden, "not current leader");
        string json = name switch { "self" => Self(status), "leader" => Leader(), _ => Store() };
        HttpResponseWriter.Write(context, StatusCodes.Status200OK, V2Responses.Json, json);
        return Task.CompletedTask;
    }

    private string Store() =>
        "{" + string.Join(',', _member.V2.Store.Statistics().Select(static one => $"\"{one.Key}\":{one.Value}")) + "}";

    private string Self(ConsensusStatus status)
    {
        var json = new StringBuilder("{\"name\":").AppendQuoted(_name)
            .Append($",\"id\":\"{_id:x}\",\"state\":\"{(status.IsLeader ? "StateLeader" : "StateFollower")}\"")
            .Append(",\"startTime\":").AppendTime(_started.UnixNanoseconds())
            .Append(",\"leaderInfo\":{\"leader\":").AppendQuoted(status.Leader == 0 ? "" : $"{status.Leader:x}");
        lock (_gate)
        {
            // Update the recorded leader and its start time only after a Raft append has been sent or received. A
            // member without peers sends none. It has been the leader since it started, so it reports its own start
            // time.
            if (_leader != 0 && status.Leader != 0)
                NoteLeader(status.Leader);
            TimeSpan uptime = _time.GetElapsedTime(_leaderTimestamp);
            return json.Append(",\"uptime\":").AppendQuoted(GoValue.FormatDuration(uptime))
                .Append(",\"startTime\":").AppendTime(_leaderSince.UnixNanoseconds())
                .Append($"}},\"recvAppendRequestCnt\":{_received},\"sendAppendRequestCnt\":{_sent}}}").ToString();
        }
    }

    private string Leader()
    {
        var json = new StringBuilder($"{{\"leader\":\"{_id:x}\",\"followers\":{{");
        string separator = "";
        lock (_gate)
        {
            foreach (var follower in _member.Machine.Members.Members.Where(one => one.Id != _id))
            {
                Follower(follower.Id).AppendTo(json.Append($"{separator}\"{follower.Id:x}\":"));
                separator = ",";
            }
        }
        return json.Append("}}").ToString();
    }

    private void NoteLeader(ulong leader)
    {
        if (leader != _leader)
            (_leader, _leaderSince, _leaderTimestamp) = (leader, WallClock.Now(_time), _time.GetTimestamp());
    }

    private FollowerStatistics Follower(ulong peer)
    {
        if (!_followers.TryGetValue(peer, out FollowerStatistics? follower))
            _followers[peer] = follower = new FollowerStatistics();
        return follower;
    }
}
