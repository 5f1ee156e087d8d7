using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Protocol.Etcdserverpb;
using Google.Protobuf;

namespace EtcdNet.StateMachine.V2;

/// <summary>
/// The v2 store, together with whether this member's copy of it can be trusted. Releases without the v2 API did not
/// track the store's index, which determines the results of v2 requests. After loading a state from such a release, the
/// store is therefore unknown, and stays empty until an initialization request or a snapshot makes it known.
/// </summary>
/// <remarks>Only the applier thread modifies it. Any thread may read the properties.</remarks>
public sealed class V2State
{
    private const string InitializationPath = "/etcdnet/initialize";

    private volatile bool _isKnown = true;
    private volatile bool _isUsed;
    private V2Image? _image;

    /// <summary>The keys, users and roles of the v2 API.</summary>
    public V2Store Store { get; } = new();

    /// <summary>
    /// Whether <see cref="Store"/> reflects the entire log. It does not after loading a state that was saved by a
    /// release without the v2 API.
    /// </summary>
    public bool IsKnown => _isKnown;

    /// <summary>Whether the log is known to contain a write by a v2 client.</summary>
    public bool IsUsed => _isUsed;

    /// <summary>Raised on the applier thread when <see cref="IsUsed"/> becomes true.</summary>
    public event Action? FirstUsed;

    /// <summary>
    /// Creates the request that gives an unused store the same index on every member. It is a SYNC request that expires
    /// nothing, so etcd 3.5 and older EtcdNet releases apply it without effect.
    /// </summary>
    public static Request Initialization(ulong index) =>
        new() { Method = "SYNC", Path = InitializationPath, Since = index };

    /// <summary>
    /// Applies a v2 request for a path outside <c>/0</c>, the membership data. Returns null if the request is ignored:
    /// IsKnown is false, or it would initialize a store that is already in use.
    /// </summary>
    internal V2Result? Apply(Request request)
    {
        _image = null;
        if (request is { Method: "SYNC", Path: InitializationPath })
        {
            if (_isUsed)
                return null;
            if (!_isKnown || Store.Index != request.Since)
                Store.ResetIndex(request.Since);
            _isKnown = true;
            return new V2Result { Index = Store.Index };
        }
        if (request.Method is "PUT" or "POST" or "DELETE")
            SetUsed(true);
        return _isKnown ? Store.Apply(request) : null;
    }

    /// <summary>Advances the index for changes that etcd 3.5 writes to the membership part of its v2 store.</summary>
    internal void CountMembershipWrites(uint count)
    {
        _image = null;
        Store.CountMembershipWrites(count);
    }

    /// <summary>Serializes the state. The result is shared until the next change and must not be modified.</summary>
    internal V2Image Capture() => _image ??= _isKnown
        ? new V2Image
        {
            Store = UnsafeByteOperations.UnsafeWrap(Store.SaveToBuffer()),
            Used = _isUsed,
            HasData = Store.HasUserData,
        }
        : new V2Image { Used = _isUsed, Unknown = true };

    /// <exception cref="StateCorruptedException">The store cannot be parsed.</exception>
    internal void Restore(V2Image? image)
    {
        try
        {
            Replace(V2Store.Load(image?.Store.Memory ?? default), image is { Unknown: false }, image is { Used: true });
        }
        catch (InvalidDataException error)
        {
            throw new StateCorruptedException(error.Message);
        }
    }

    internal void Adopt(V2State other) => Replace(other.Store, other._isKnown, other._isUsed);

    private void Replace(V2Store store, bool isKnown, bool isUsed)
    {
        _image = null;
        // If the new store is an empty placeholder, clear IsKnown first, so that readers never take it for real data.
        _isKnown &= isKnown;
        Store.Adopt(store);
        // An unknown state may hide v2 writes, so a member that has already seen one must not report an unused store.
        SetUsed(isUsed || Store.HasData || (!isKnown && _isUsed));
        _isKnown = isKnown;
    }

    private void SetUsed(bool isUsed)
    {
        bool isFirst = isUsed && !_isUsed;
        _isUsed = isUsed;
        if (isFirst)
            FirstUsed?.Invoke();
    }
}
