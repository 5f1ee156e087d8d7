using System.Buffers;
using System.Text;
using System.Text.Json;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.V2;
using EtcdNet.Testing;
using static EtcdNet.StateMachine.Tests.V2.StoreRequests;

namespace EtcdNet.StateMachine.Tests.V2;

public sealed class V2StoreJsonTests(ITestOutputHelper output)
{
    private static readonly string[] s_names = ["a", "b", "c", "d", "_h", "<\"\u00E9\U0001F600"];
    private static readonly string[] s_methods = ["PUT", "PUT", "PUT", "PUT", "POST", "DELETE", "QGET"];

    [Fact]
    public void Reloading_at_random_points_does_not_change_later_results()
    {
        Random random = Seeded(TestSeed.Next());
        var original = new V2Store();
        var reloaded = new V2Store();
        for (int step = 0; step < 3000; step++)
        {
            Request request = RandomRequest(random, step);
            Assert.Equal(original.Apply(request), reloaded.Apply(request));
            ulong since = (ulong)random.Next(1, (int)original.Index + 2);
            using V2Watch expected = original.Watch(request.Path, request.Recursive, false, since, tryHold: null);
            using V2Watch actual = reloaded.Watch(request.Path, request.Recursive, false, since, tryHold: null);
            Assert.Equal((expected.Error?.Cause, expected.Drain()), (actual.Error?.Cause, actual.Drain()));
            if (random.Next(100) != 0)
                continue;
            byte[] saved = reloaded.Save();
            Assert.True(saved.AsSpan().SequenceEqual(original.Save()), $"the stores differ at step {step}");
            reloaded.Adopt(V2Store.Load(saved));
            Assert.Equal(original.SizeInBytes, reloaded.SizeInBytes);
        }
        Assert.NotEqual(0ul, original.Counter("expireCount"));
    }

    [Fact]
    public void Size_is_an_upper_bound_and_returns_to_that_of_an_empty_store()
    {
        Random random = Seeded(TestSeed.Next());
        var store = new V2Store();
        store.ResetIndex(ulong.MaxValue - 10_000);
        for (int step = 0; step < 500; step++)
        {
            store.Apply(RandomRequest(random, step));
            if (step % 25 != 0)
                continue;
            using JsonDocument saved = JsonDocument.Parse(store.Save());
            string nodes = saved.RootElement.GetProperty("Root").GetRawText();
            Assert.InRange(Encoding.UTF8.GetByteCount(nodes), 1, store.SizeInBytes);
        }
        foreach (var node in store.Get("/1", false).Event.Node.Nodes)
            store.DeleteTree(node.Key);
        store.DeleteTree("/1/_h");
        Assert.Equal((new V2Store().SizeInBytes, 0L), (store.SizeInBytes, store.NextExpiration));
    }

    [Fact]
    public void Damaged_json_either_loads_or_is_reported_as_invalid_data()
    {
        Random random = Seeded(TestSeed.Next());
        var store = new V2Store();
        store.Put("/1/d/k", expiration: Now + 1);
        byte[] saved = Encoding.UTF8.GetBytes(Encoding.UTF8.GetString(store.Save()).Replace(",null", ""));
        for (int round = 0; round < 500; round++)
        {
            byte[] damaged = [.. saved];
            damaged[random.Next(damaged.Length)] = (byte)"09-/{}[]\":x"[random.Next(11)];
            Exception? error = Record.Exception(() => V2Store.Load(damaged).Sync(long.MaxValue));
            Assert.True(error is null or InvalidDataException, error?.ToString());
        }
        Assert.Throws<InvalidDataException>(() => V2Store.Load(saved.AsMemory(0, saved.Length - 1)));
    }

    [Fact]
    public void Timestamps_round_trip()
    {
        Random random = Seeded(TestSeed.Next());
        long[] times = [0, 1, -1, Now, long.MinValue, long.MaxValue];
        foreach (long time in times.Concat(Enumerable.Range(0, 1000).Select(_ => random.NextInt64())))
            Assert.Equal(time, StoreTime.Parse(StoreTime.Format(time)));
        Assert.Equal("2023-11-14T22:13:20.5Z", StoreTime.Format(Now + 500_000_000));
    }

    [Fact]
    public void Snapshot_in_etcds_format_is_loaded_with_time_zones_and_a_wrapped_history()
    {
        V2Store store = V2Store.Load("""
            {"Root":{"Path":"/","Children":{"0":{"Children":{"version":{"Value":"3.5.0"}}},"1":{"Children":{
              "k":{"CreatedIndex":9,"ModifiedIndex":9,"ExpireTime":"2023-11-14T16:43:20.000000001-05:30",
                   "Value":"v","Children":null}}}}},
             "WatcherHub":{"EventHistory":{"Queue":{"Size":2,"Front":1,"Back":1,"Capacity":2,"Events":[
               {"action":"set","node":{"key":"/1/k","value":"v","ttl":5,"modifiedIndex":9,"createdIndex":9}},
               {"action":"set","node":{"key":"/0/version","modifiedIndex":8,"createdIndex":8}}]}}},
             "CurrentIndex":9,"Stats":{"setsSuccess":4},"CurrentVersion":2}
            """u8.ToArray());
        Assert.Equal((9ul, Now + 1, 4ul), (store.Index, store.NextExpiration, store.Counter("setsSuccess")));
        Assert.Equal("/k", Assert.Single(store.UserKeys(DateTimeOffset.UnixEpoch)));
        using V2Watch watch = store.Watch("/", true, false, 8, tryHold: null);
        Assert.Equal("set /1/k", watch.Drain());
    }

    [Fact]
    public void Deep_path_is_saved_through_a_writer_with_the_default_depth_limit()
    {
        string path = "/1" + string.Concat(Enumerable.Repeat("/d", 2000));
        var store = new V2Store();
        store.Put(path);
        var buffer = new ArrayBufferWriter<byte>();
        using (var json = new Utf8JsonWriter(buffer))
            store.Save(json, static membership => membership.WriteRawValue("{}"));
        V2Store loaded = V2Store.Load(buffer.WrittenMemory);
        Assert.Equal("v", loaded.Get(path, false).Event.Node.Value);
        loaded.DeleteTree("/1/d");
        Assert.False(loaded.HasData);
    }

    [Fact]
    public void Local_reads_are_counted_but_not_saved()
    {
        var store = new V2Store();
        store.Get("/1", false);
        Assert.Equal(1ul, store.Counter("getsSuccess"));
        Assert.Equal(new V2Store().Save(), store.Save());
    }

    private static Request RandomRequest(Random random, int step)
    {
        // Coarse times give many nodes the same expiration.
        long now = Now + step / 50;
        if (random.Next(20) == 0)
            return new Request { Method = "SYNC", Time = now };
        string[] names = random.GetItems(s_names, random.Next(1, 4));
        var request = new Request
        {
            Method = s_methods[random.Next(s_methods.Length)],
            Path = random.Next(50) == 0 ? "/0/version" : "/1/" + string.Join('/', names),
            Val = string.Concat(random.GetItems(s_names, random.Next(2) * random.Next(100))),
            Dir = random.Next(3) == 0,
            Recursive = random.Next(2) == 0,
            Refresh = random.Next(10) == 0,
            PrevValue = random.Next(10) == 0 ? "a" : "",
            Expiration = random.Next(4) == 0 ? 0 : now + random.Next(1, 4),
        };
        if (random.Next(5) == 0)
            request.PrevExist = random.Next(2) == 0;
        return request;
    }

    private Random Seeded(int seed)
    {
        output.WriteLine($"seed {seed}");
        return new Random(seed);
    }
}
