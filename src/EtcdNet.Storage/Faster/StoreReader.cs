using System.Runtime.CompilerServices;
using EtcdNet.StateMachine;
using EtcdNet.StateMachine.Mvcc;
using FASTER.core;

namespace EtcdNet.Storage.Faster;

/// <summary>A FASTER session with its buffer; one thread at a time.</summary>
internal sealed class StoreReader : IDisposable
{
    private readonly LogAccessor<RevisionKey, SpanByte> _log;
    private readonly RecordIndex _index;
    private readonly StoreDevice _device;
    private ReadSink _sink = new();
    private RecordFileReader? _files;
    private bool _isInEpoch;

    /// <summary>Begins a session.</summary>
    internal StoreReader(FasterKV<RevisionKey, SpanByte> store, RecordIndex index, StoreDevice device)
    {
        (_log, _index, _device) = (store.Log, index, device);
        Session = store.For(Functions).NewSession<StoreFunctions>();
    }

    internal ClientSession<RevisionKey, SpanByte, Empty, ReadSink, Empty, StoreFunctions> Session { get; }

    internal ReadSink Sink => _sink;

    /// <summary>What FASTER calls for this session.</summary>
    internal StoreFunctions Functions { get; } = new();

    /// <summary>Reads one part into <see cref="Sink"/>.</summary>
    internal bool Read(RevisionKey key)
    {
        try
        {
            return Find(key);
        }
        finally
        {
            LeaveEpoch();
        }
    }

    /// <summary>Reads records of one part each, for as long as they are there, valid and taken.</summary>
    /// <returns>How many were taken.</returns>
    internal int ReadMany(ReadOnlySpan<Revision> revisions, IRecordTaker taker)
    {
        _sink.Taker = taker;
        try
        {
            // One entry into FASTER's epoch for all of them: it costs as much as a read.
            for (int taken = 0; taken < revisions.Length; taken++)
            {
                var key = new RevisionKey(revisions[taken], 0);
                if (!ReadAt(key, _index.Find(key.Hash)))
                    return taken;
            }
            return revisions.Length;
        }
        finally
        {
            LeaveEpoch();
            _sink.Taker = null;
        }
    }

    public void Dispose() => Session.Dispose();

    private bool Find(RevisionKey key)
    {
        for (RecordPlace place = _index.Find(key.Hash); place.Address != 0; place = _index.Find(key.Hash, below: place.Address))
        {
            if (ReadAt(key, place))
                return true;
        }
        return false;
    }

    private bool ReadAt(RevisionKey key, RecordPlace place)
    {
        _sink.Found = false;
        long head = _log.HeadAddress;
        if (place.Address < _log.BeginAddress)
            return false;
        if (place.Address >= head)
        {
            ReadInMemory(key, place.Address);
        }
        else
        {
            LeaveEpoch();
            (_files ??= new RecordFileReader(_device, _sink)).Read(key, place, finalUntil: head);
        }
        return _sink.Found;
    }

    private void ReadInMemory(RevisionKey key, long address)
    {
        if (!_isInEpoch)
            Session.UnsafeContext.BeginUnsafe();
        _isInEpoch = true;
        var input = default(Empty);
        var options = default(ReadOptions);
        SetStartAddress(ref options, address);
        if (!Session.UnsafeContext.Read(ref key, ref input, ref _sink, ref options).IsPending)
            return;
        // Its page has just left the memory.
        LeaveEpoch();
        Session.CompletePending(wait: true);
    }

    private void LeaveEpoch()
    {
        if (_isInEpoch)
            Session.UnsafeContext.EndUnsafe();
        _isInEpoch = false;
    }

    // FASTER's reads take the address, but its setter is not public.
    [UnsafeAccessor(UnsafeAccessorKind.Method, Name = "set_StartAddress")]
    private static extern void SetStartAddress(ref ReadOptions options, long address);
}
