using System.Collections;
using Microsoft.AspNetCore.Http.Features;

namespace EtcdNet.Epoll.Protocol;

/// <summary>
/// The feature collection of a request. It looks up features added by the application first, then the stream's, then
/// the connection's.
/// </summary>
internal abstract class StreamFeatures(Http2Stream stream, Http2Connection connection) : IFeatureCollection
{
    private (Type Key, object Feature)[] _added = new (Type, object)[4];
    private int _addedCount;

    public bool IsReadOnly => false;

    public int Revision { get; private set; }

    public object? this[Type key]
    {
        get
        {
            int at = Find(key);
            return at >= 0 ? _added[at].Feature : DefaultOf(key);
        }
        set
        {
            // Invalidates cached feature references.
            Revision++;
            int at = Find(key);
            if (value is null && at >= 0)
                _added[at] = _added[--_addedCount];
            else if (value is not null)
                Add(at, key, value);
        }
    }

    public TFeature? Get<TFeature>() => (TFeature?)this[typeof(TFeature)];

    public void Set<TFeature>(TFeature? instance) => this[typeof(TFeature)] = instance;

    public IEnumerator<KeyValuePair<Type, object>> GetEnumerator() =>
        _added.Take(_addedCount).Select(static row => KeyValuePair.Create(row.Key, row.Feature)).GetEnumerator();

    IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();

    /// <summary>Passes the request to the application.</summary>
    public abstract Task ProcessRequestAsync();

    /// <summary>Tells the application that the request has ended.</summary>
    public abstract void DisposeContext(Exception? error);

    /// <summary>Removes the features that the application added.</summary>
    public void Reset()
    {
        _added.AsSpan(0, _addedCount).Clear();
        _addedCount = 0;
        Revision++;
    }

    private int Find(Type key)
    {
        for (int at = 0; at < _addedCount; at++)
        {
            if (_added[at].Key == key)
                return at;
        }
        return -1;
    }

    private void Add(int at, Type key, object value)
    {
        if (at < 0)
            at = _addedCount++;
        if (at == _added.Length)
            Array.Resize(ref _added, at * 2);
        _added[at] = (key, value);
    }

    private object? DefaultOf(Type key)
    {
        if (key == typeof(IHttpRequestFeature) || key == typeof(IRequestBodyPipeFeature) || key == typeof(IHttpRequestBodyDetectionFeature))
            return stream.Request;
        if (key == typeof(IHttpResponseFeature) || key == typeof(IHttpResponseBodyFeature) || key == typeof(IHttpResponseTrailersFeature))
            return stream.Response;
        if (key == typeof(IHttpRequestLifetimeFeature) || key == typeof(IHttpResetFeature))
            return stream;
        // Every gRPC call asks for this feature, which a connection never has.
        if (key == typeof(IHttpActivityFeature))
            return null;
        return key == typeof(IHttpConnectionFeature) ? connection.Ends : connection.Features[key];
    }
}
