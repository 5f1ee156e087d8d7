using EtcdNet.Core.Auth;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Errors;
using EtcdNet.Storage.Records;
using Google.Protobuf;
using Access = EtcdNet.Protocol.Authpb.Permission.Types.Type;

namespace EtcdNet.Core.Tests.Auth;

/// <summary>Tests which changes to users and roles a member with little memory admits.</summary>
public sealed class AuthQuotaTests
{
    private readonly StateMachine.StateMachine _machine = new(new MemoryBackend(), minLeaseTtl: 1);
    private readonly AuthQuota _quota;
    private long _free;

    public AuthQuotaTests()
    {
        _quota = new AuthQuota(_machine, () => _free);
        Apply(new() { AuthRoleAdd = new() { Name = "r" } });
        Apply(new() { AuthUserAdd = new() { Name = "u", HashedPassword = "AAA=" } });
    }

    [Fact]
    public void A_few_users_and_roles_fit_although_keys_have_filled_the_quota()
    {
        _free = -1_000_000;
        RaiseAlarm();
        Assert.InRange(_quota.Reserve(Permit(1000)), 1000, 100_000);
    }

    [Fact]
    public void A_full_member_admits_only_what_adds_nothing()
    {
        Apply(Permit(1_000_000));
        InternalRaftRequest[] growing =
        [
            Permit(1), new() { AuthRoleAdd = new() { Name = "s" } }, new() { AuthUserAdd = new() { Name = "v" } },
            new() { AuthUserGrantRole = new() { User = "u", Role = "r" } },
            new() { AuthUserChangePassword = new() { Name = "u", HashedPassword = "AAAAAAAA" } },
        ];
        InternalRaftRequest[] others =
        [
            Permit(1_000_000, Access.Read), new() { AuthRoleAdd = new() { Name = "r" } },
            new() { AuthUserChangePassword = new() { Name = "u", HashedPassword = "BBA=" } },
            new() { AuthUserDelete = new() { Name = "u" } }, new() { AuthEnable = new() },
        ];

        Assert.All(growing, request => Assert.Matches("no memory for more users.*memory limit", Refusal(request)));
        Assert.All(others, request => Assert.Equal(0, _quota.Reserve(request)));
    }

    [Fact]
    public void Requests_in_flight_count()
    {
        _free = 20_000_000;
        long reserved = _quota.Reserve(Permit(1_000_000));
        Assert.Equal(EtcdError.RequestTooManyRequests.Message, Refusal(Permit(1_000_000)));
        _quota.Release(reserved);
        Assert.Equal(reserved, _quota.Reserve(Permit(1_000_000)));
    }

    [Fact]
    public void The_alarm_of_another_member_stops_growth()
    {
        _free = long.MaxValue;
        RaiseAlarm();
        Assert.Equal(EtcdError.NoSpace.Message, Refusal(Permit(1_000_000)));
    }

    [Fact]
    public void Without_a_quota_the_state_still_fits_in_a_snapshot()
    {
        _free = long.MaxValue;
        Assert.EndsWith("delete some", Refusal(Permit(90_000_000)), StringComparison.Ordinal);
    }

    private static InternalRaftRequest Permit(int keyBytes, Access type = Access.Readwrite) => new()
    {
        AuthRoleGrantPermission = new()
        {
            Name = "r", Perm = new() { PermType = type, Key = UnsafeByteOperations.UnsafeWrap(new byte[keyBytes]) },
        },
    };

    private string Refusal(InternalRaftRequest request)
    {
        EtcdException error = Assert.Throws<EtcdException>(() => _quota.Reserve(request));
        Assert.Equal(GrpcStatus.ResourceExhausted, error.Code);
        return error.Message;
    }

    private void RaiseAlarm() => Apply(new()
    {
        Alarm = new() { Action = AlarmRequest.Types.AlarmAction.Activate, MemberID = 2, Alarm = AlarmType.Nospace },
    });

    private void Apply(InternalRaftRequest request) =>
        Assert.Null(_machine.Apply(_machine.ConsistentIndex + 1, 2, request).Error);
}
