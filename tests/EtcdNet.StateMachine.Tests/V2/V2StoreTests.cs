using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.V2;
using static EtcdNet.StateMachine.Tests.V2.StoreRequests;

namespace EtcdNet.StateMachine.Tests.V2;

public sealed class V2StoreTests
{
    private readonly V2Store _store = new();

    [Theory]
    [InlineData("""{"Method":"QGET","Path":"/1/x/y"}""", 100, "/1/x", "getsFail")]
    [InlineData("""{"Method":"QGET","Path":"/1/d/k/y/z"}""", 104, "/1/d/k", "getsFail")]
    [InlineData("""{"Method":"PUT","Path":"/1/d"}""", 102, "/1/d", "setsFail")]
    [InlineData("""{"Method":"PUT","Path":"/1/"}""", 107, "/", "setsFail")]
    [InlineData("""{"Method":"PUT","Path":"/1/x/y","Refresh":true}""", 100, "/1/x", "setsFail")]
    [InlineData("""{"Method":"PUT","Path":"/1/d/k","PrevExist":false}""", 105, "/1/d/k", "createFail")]
    [InlineData("""{"Method":"POST","Path":"/1/d/k"}""", 104, "/1/d/k", "setsFail")]
    [InlineData("""{"Method":"PUT","Path":"/1/x","PrevExist":true}""", 100, "/1/x", "updateFail")]
    [InlineData("""{"Method":"PUT","Path":"/1/d","PrevExist":true,"Val":"v"}""", 102, "/1/d", "updateSuccess")]
    [InlineData("""{"Method":"PUT","Path":"/1/d/k","PrevValue":"w"}""", 101, "[w != v]", "compareAndSwapFail")]
    [InlineData(
        """{"Method":"PUT","Path":"/1/d/k","PrevValue":"w","PrevIndex":7}""",
        101, "[w != v] [7 != 1]", "compareAndSwapFail")]
    [InlineData("""{"Method":"DELETE","Path":"/1/d/k","PrevIndex":7}""", 101, "[7 != 1]", "compareAndDeleteSuccess")]
    [InlineData("""{"Method":"DELETE","Path":"/1/d"}""", 102, "/1/d", "deleteFail")]
    [InlineData("""{"Method":"DELETE","Path":"/1/d","Dir":true}""", 108, "/1/d", "deleteFail")]
    [InlineData("""{"Method":"DELETE","Path":"/1/d/..","Recursive":true}""", 107, "/", "deleteSuccess")]
    public void Rejected_request_has_etcds_error_and_counter(string request, int code, string cause, string counter)
    {
        _store.Put("/1/d/k");
        V2Result result = _store.Apply(Request.Parser.ParseJson(request));
        Assert.Equal(new V2Result { Error = new V2Error { Code = code, Cause = cause }, Index = 1 }, result);
        Assert.Equal(1ul, _store.Counter(counter));
    }

    [Fact]
    public void Set_creates_a_new_node_and_update_keeps_the_node()
    {
        _store.Put("/1/k", "a");
        V2Event set = _store.Put("/1/k", "b").Event;
        Assert.Equal(("a", 2ul), (set.PrevNode.Value, set.Node.CreatedIndex));
        V2Node node = _store.Apply(new Request { Method = "PUT", Path = "/1/k", PrevExist = true }).Event.Node;
        Assert.Equal(new V2Node { Key = "/1/k", Value = "", CreatedIndex = 2, ModifiedIndex = 3 }, node);
    }

    [Fact]
    public void In_order_keys_are_named_after_an_index_that_includes_membership_writes()
    {
        _store.CountMembershipWrites(2);
        _store.Put("/0/version", "3.5.0");
        Assert.False(_store.HasData);
        V2Result result = _store.Apply(new Request { Method = "POST", Path = "/1/q" });
        Assert.Equal("/1/q/00000000000000000004", result.Event.Node.Key);
        Assert.True(_store.HasData);
    }

    [Fact]
    public void Listings_omit_hidden_keys_and_are_sorted_by_utf8_bytes()
    {
        foreach (string key in new[] { "/1/\U0001F600", "/1/\uFF21", "/1/_h", "/1/a/b", "/1/a/_h" })
            _store.Put(key);
        V2Node flat = _store.Get("/1", false).Event.Node;
        Assert.Equal("/1/a /1/\uFF21 /1/\U0001F600", string.Join(' ', flat.Nodes.Select(node => node.Key)));
        Assert.Empty(flat.Nodes[0].Nodes);
        Assert.Equal("/1/a/b", Assert.Single(_store.Get("/1", true).Event.Node.Nodes[0].Nodes).Key);
        Assert.Equal("v", _store.Get("/1/_h", false).Event.Node.Value);
    }

    [Fact]
    public void Directory_ttl_can_only_be_updated_under_the_rule_of_3_4()
    {
        _store.Put("/1/d/k");
        var update = new Request { Method = "PUT", Path = "/1/d", PrevExist = true, Expiration = Now };
        Assert.Equal(V2ErrorCodes.RaftInternal, _store.Apply(update).Error.Code);
        _store.UpdatesDirectories = true;
        Assert.Equal(2ul, _store.Apply(update).Event.Node.ModifiedIndex);
        Assert.Equal(Now, _store.NextExpiration);
        Assert.Equal(3ul, _store.Sync(Now).Index);
        Assert.False(_store.HasData);
    }

    [Fact]
    public void Keys_with_equal_times_expire_in_the_order_of_etcds_heap()
    {
        foreach (char name in "abcd")
            _store.Put($"/1/{name}", expiration: Now);
        using V2Watch watch = _store.Watch("/1", true, true, 0, tryHold: null);
        Assert.Equal(4ul, _store.Sync(Now - 1).Index);
        _store.Sync(Now);
        Assert.Equal("expire /1/a, expire /1/d, expire /1/c, expire /1/b", watch.Drain());
        Assert.Equal(4ul, _store.Counter("expireCount"));
    }

    [Fact]
    public void Refresh_keeps_the_value_and_notifies_no_watch()
    {
        _store.Put("/1/k", "a", Now);
        using V2Watch live = _store.Watch("/1/k", false, false, 0, tryHold: null);
        var refresh = new Request { Method = "PUT", Path = "/1/k", Refresh = true, Expiration = Now + 1 };
        Assert.Equal("a", _store.Apply(refresh).Event.Node.Value);
        Assert.Equal(Now + 1, _store.NextExpiration);
        using V2Watch past = _store.Watch("/1/k", false, false, 2, tryHold: null);
        Assert.Empty(live.Drain() + past.Drain());
    }

    [Fact]
    public void Hidden_keys_notify_only_watches_at_or_below_the_hidden_name()
    {
        using V2Watch above = _store.Watch("/1", true, true, 0, tryHold: null);
        using V2Watch at = _store.Watch("/1/_d", true, true, 0, tryHold: null);
        using V2Watch flat = _store.Watch("/1", false, true, 0, tryHold: null);
        _store.Put("/1/_d/k");
        _store.Put("/1/_d/_k");
        _store.Put("/1/k");
        Assert.Equal(("set /1/k", "set /1/_d/k", ""), (above.Drain(), at.Drain(), flat.Drain()));
    }

    [Fact]
    public void Deleting_a_directory_notifies_the_watches_of_its_contents()
    {
        _store.Put("/1/d/e/k");
        using V2Watch below = _store.Watch("/1/d/e/k", false, false, 0, tryHold: null);
        using V2Watch missing = _store.Watch("/1/d/x", false, false, 0, tryHold: null);
        _store.DeleteTree("/1/d");
        using V2Watch past = _store.Watch("/1/d/e/k", false, false, 2, tryHold: null);
        Assert.Equal(("delete /1/d", "", "delete /1/d"), (below.Drain(), missing.Drain(), past.Drain()));
        Assert.True(below.Events.Completion.IsCompleted);
        Assert.Equal(1, _store.WatcherCount);
    }

    [Fact]
    public void Membership_writes_push_events_out_of_the_history()
    {
        _store.Put("/1/k");
        _store.CountMembershipWrites(999);
        using V2Watch kept = _store.Watch("/1/k", false, false, 1, tryHold: null);
        Assert.Equal("set /1/k", kept.Drain());
        _store.CountMembershipWrites(1);
        using V2Watch cleared = _store.Watch("/1/k", false, false, 1, tryHold: null);
        Assert.Equal("the requested history has been cleared [2/1]", cleared.Error?.Cause);
    }

    [Fact]
    public void History_is_limited_in_bytes()
    {
        string value = new('x', 1 << 20);
        for (int i = 0; i < 20; i++)
            _store.Put("/1/k", value);
        Assert.InRange(_store.Save().Length, 14 << 20, 17 << 20);
        using V2Watch cleared = _store.Watch("/1/k", false, false, 1, tryHold: null);
        Assert.Equal(V2ErrorCodes.EventIndexCleared, cleared.Error?.Code);
    }

    [Fact]
    public void Stream_is_closed_when_it_overflows_or_the_store_is_replaced()
    {
        using V2Watch slow = _store.Watch("/1/k", false, true, 0, tryHold: null);
        using V2Watch idle = _store.Watch("/1/other", false, true, 0, tryHold: null);
        for (int i = 0; i <= V2Watch.BacklogMax; i++)
            _store.Put("/1/k");
        Assert.Equal(V2Watch.BacklogMax, slow.Drain().Split(", ").Length);
        Assert.True(slow.Events.Completion.IsCompleted);
        Assert.False(idle.Events.Completion.IsCompleted);
        _store.Adopt(new V2Store());
        Assert.True(idle.Events.Completion.IsCompleted);
        Assert.Equal((0, 0ul), (_store.WatcherCount, _store.Index));
    }
}
