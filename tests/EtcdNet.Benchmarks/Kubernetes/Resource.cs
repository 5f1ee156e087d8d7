using System.Collections.Concurrent;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Mvccpb;
using Google.Protobuf;

namespace EtcdNet.Benchmarks.Kubernetes;

/// <summary>The keys of one Kubernetes resource, and the check that its watch delivers every update.</summary>
internal sealed class Resource
{
    private readonly string _prefix;
    private readonly ByteString _value;

    // When each update was due whose event has not arrived, by its key and previous revision.
    private readonly ConcurrentDictionary<(ByteString, long), double> _due = [];

    // Acknowledged updates minus events, as a count and as a sum of their revisions.
    private long _missing;
    private long _missingRevisions;
    private long _watchedUntil;

    public Resource(string name, int count, int valueBytes)
    {
        byte[] value = new byte[valueBytes];
        new Random(valueBytes).NextBytes(value);
        (_prefix, _value, Revisions) = ($"/registry/{name}/", ByteString.CopyFrom(value), new long[count]);
        End = ByteString.CopyFromUtf8($"/registry/{name}0");
    }

    /// <summary>The mod revision of each key, or 0 while a write is in flight.</summary>
    public long[] Revisions { get; }

    public ByteString End { get; }

    /// <summary>The size of a key with its value.</summary>
    public int Bytes => Key(0).Length + _value.Length;

    public bool HasAllEvents => Volatile.Read(ref _missing) == 0 && Volatile.Read(ref _missingRevisions) == 0;

    /// <summary>Returns a key. As in a real cluster, the order of the keys is not that of their creation.</summary>
    public ByteString Key(long number) => Name(unchecked((uint)number * 2654435761));

    /// <summary>Returns a key that sorts after about this share of the keys.</summary>
    public ByteString KeyAt(double share) => Name((uint)(share * uint.MaxValue));

    public RequestOp Put(long number, long lease = 0) =>
        new() { RequestPut = new PutRequest { Key = Key(number), Value = _value, Lease = lease } };

    /// <summary>Returns the API server's transaction for an update, or for a creation if the revision is 0.</summary>
    public TxnRequest Write(long number, long revision, long lease = 0)
    {
        RequestOp put = Put(number, lease);
        ByteString key = put.RequestPut.Key;
        var request = new TxnRequest
        {
            Compare = { new Compare { Key = key, Target = Compare.Types.CompareTarget.Mod, ModRevision = revision } },
            Success = { put },
        };
        if (revision != 0)
            request.Failure.Add(new RequestOp { RequestRange = new RangeRequest { Key = key } });
        return request;
    }

    public WatchRequest Watch(long from) => new()
    {
        CreateRequest =
            new() { Key = ByteString.CopyFromUtf8(_prefix), RangeEnd = End, PrevKv = true, StartRevision = from },
    };

    public void OnSent(long number, long previous, double due) => _due[(Key(number), previous)] = due;

    public void OnUpdated(long number, long revision)
    {
        Volatile.Write(ref Revisions[number], revision);
        Expect(1, revision);
    }

    public void OnEvents(ReadOnlySpan<byte> message, Action<double> arrived)
    {
        WatchResponse response = WatchResponse.Parser.ParseFrom(message);
        if (response.Canceled)
            throw new IOException($"the watch of {_prefix} was canceled: {response}");
        foreach (Event change in response.Events)
        {
            if (change.Kv.ModRevision <= _watchedUntil || change.PrevKv?.Version != change.Kv.Version - 1
                || change.Kv.Value != _value || change.PrevKv.Value != _value
                || !_due.TryRemove((change.Kv.Key, change.PrevKv.ModRevision), out double due))
                throw new IOException($"the event at revision {change.Kv.ModRevision} is wrong or out of order");
            arrived(due);
            Expect(-1, _watchedUntil = change.Kv.ModRevision);
        }
    }

    private ByteString Name(uint position) => ByteString.CopyFromUtf8($"{_prefix}default/{position:x8}-object");

    private void Expect(int sign, long revision)
    {
        Interlocked.Add(ref _missing, sign);
        Interlocked.Add(ref _missingRevisions, sign * revision);
    }
}
