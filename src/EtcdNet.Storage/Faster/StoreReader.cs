using System.Runtime.CompilerServices;
using EtcdNet.StateMachine;
using EtcdNet.StateMachine.Mvcc;
using FASTER.core;

namespace EtcdNet.Storage.Faster;

/// <summary>A FASTER session with its buffer; one thread at a time.</summary>
internal sealed class StoreReader(
    ClientSession<RevisionKey, SpanByte, Empty, ReadSink, Empty, StoreFunctions> session, StoreFunctions functions, UnlinkedRecords unlinked) : IDisposable
{
    private ReadSink _sink = new();

    internal ClientSession<RevisionKey, SpanByte, Empty, ReadSink, Empty, StoreFunctions> Session => session;

    internal ReadSink Sink => _sink;

    /// <summary>What FASTER calls for this session.</summary>
    internal StoreFunctions Functions => functions;

    /// <summary>Begins a session.</summary>
    internal static StoreReader Open(FasterKV<RevisionKey, SpanByte> store, UnlinkedRecords unlinked)
    {
        var functions = new StoreFunctions();
        return new StoreReader(store.For(functions).NewSession<StoreFunctions>(), functions, unlinked);
    }

    /// <summary>Reads one part into <see cref="Sink"/>.</summary>
    internal bool Read(RevisionKey key)
    {
        _sink.Found = false;
        var input = default(Empty);
        Status status = session.Read(ref key, ref input, ref _sink);
        if (status.IsPending)
            session.CompletePending(wait: true);
        return _sink.Found || (unlinked.TryGetAddress(key, out long address) && ReadAt(key, address));
    }

    /// <summary>Reads records of one part each, for as long as the index leads to them and they are valid and taken.</summary>
    /// <returns>How many were taken.</returns>
    internal int ReadMany(ReadOnlySpan<Revision> revisions, IRecordTaker taker)
    {
        // One entry into FASTER's epoch for all of them: it costs as much as a read.
        UnsafeContext<RevisionKey, SpanByte, Empty, ReadSink, Empty, StoreFunctions> context = session.UnsafeContext;
        _sink.Taker = taker;
        context.BeginUnsafe();
        bool isInside = true;
        try
        {
            for (int taken = 0; taken < revisions.Length; taken++)
            {
                _sink.Found = false;
                var key = new RevisionKey(revisions[taken], 0);
                var input = default(Empty);
                if (context.Read(ref key, ref input, ref _sink).IsPending)
                {
                    isInside = false;
                    context.EndUnsafe();
                    session.CompletePending(wait: true);
                    context.BeginUnsafe();
                    isInside = true;
                }
                if (!_sink.Found)
                    return taken;
            }
            return revisions.Length;
        }
        finally
        {
            if (isInside)
                context.EndUnsafe();
            _sink.Taker = null;
        }
    }

    public void Dispose() => session.Dispose();

    private bool ReadAt(RevisionKey key, long address)
    {
        var input = default(Empty);
        var options = default(ReadOptions);
        SetStartAddress(ref options, address);
        if (session.Read(ref key, ref input, ref _sink, ref options, out _).IsPending)
            session.CompletePending(wait: true);
        return _sink.Found;
    }

    // FASTER's reads take the address, but its setter is not public.
    [UnsafeAccessor(UnsafeAccessorKind.Method, Name = "set_StartAddress")]
    private static extern void SetStartAddress(ref ReadOptions options, long address);
}
