using System.Text.Json;
using EtcdNet.StateMachine.V2;

namespace EtcdNet.StateMachine.Tests.V2;

/// <summary>Tests the size that the store publishes for lock-free reads.</summary>
public sealed class V2StoreSizeTests
{
    [Fact]
    public void The_size_can_be_read_during_a_save()
    {
        var store = new V2Store();
        store.Put("/1/a");
        long size = 0;
        var reader = new Thread(() => size = store.SizeWithHistoryInBytes) { IsBackground = true };
        using var json = new Utf8JsonWriter(Stream.Null);

        // The callback runs while the store is locked.
        store.Save(json, writer =>
        {
            reader.Start();
            Assert.True(reader.Join(TimeSpan.FromMinutes(1)), "the read waited for the save");
            writer.WriteNullValue();
        });

        Assert.Equal(store.SizeWithHistoryInBytes, size);
    }

    [Fact]
    public void The_size_follows_writes_and_replacements()
    {
        const int ValueBytes = 500_000;
        var store = new V2Store();
        store.Put("/1/a", new string('v', ValueBytes));
        Assert.True(store.SizeWithHistoryInBytes > store.SizeInBytes + ValueBytes);

        V2Store loaded = V2Store.Load(store.Save());
        Assert.True(loaded.SizeWithHistoryInBytes > loaded.SizeInBytes + ValueBytes);

        store.ResetIndex(10);
        Assert.True(store.SizeWithHistoryInBytes < store.SizeInBytes + ValueBytes);

        long size = loaded.SizeWithHistoryInBytes;
        store.Adopt(loaded);
        Assert.Equal(size, store.SizeWithHistoryInBytes);

        // Membership writes displace the event from the history.
        store.CountMembershipWrites(2000);
        Assert.True(store.SizeWithHistoryInBytes < store.SizeInBytes + ValueBytes);
    }
}
