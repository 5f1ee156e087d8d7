using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Wire;
using EtcdNet.Raft;
using Google.Protobuf;
using static EtcdNet.Protocol.Etcdserverpb.InternalRaftRequest;

namespace EtcdNet.Core.Consensus.Entries;

/// <summary>What an entry can do to the access of clients, in ascending order of what undoing it would risk.</summary>
internal enum AccessEffect
{
    None,
    Widens,
    DisablesAuthentication,
    MayRestrict,
    EnablesAuthentication,
}

/// <summary>Recognizes the entries that change users, roles or authentication, without parsing the request.</summary>
internal static class AccessEntry
{
    /// <summary>Returns an entry's effect. A malformed entry has none, because it cannot be applied.</summary>
    public static AccessEffect EffectOf(in Entry entry)
    {
        if (entry.Type != EntryType.Normal)
            return AccessEffect.None;
        ReadOnlySpan<byte> data = entry.Data.Span;
        if (V2Entry.IsV2(data))
            return EffectOfV2(data);
        var request = new FieldReader(data);
        while (request.TryReadTag(out uint tag))
        {
            switch (WireFormat.GetTagFieldNumber(tag))
            {
                case PutFieldNumber or TxnFieldNumber:
                    return AccessEffect.None;
                case V2FieldNumber:
                    return request.TryReadBytes(out ReadOnlySpan<byte> v2) ? EffectOfV2(v2) : AccessEffect.None;
                case AuthEnableFieldNumber:
                    return AccessEffect.EnablesAuthentication;
                // A grant replaces the permission for the same range, which may have been wider.
                case AuthUserDeleteFieldNumber or AuthUserChangePasswordFieldNumber or AuthUserRevokeRoleFieldNumber
                    or AuthRoleDeleteFieldNumber or AuthRoleGrantPermissionFieldNumber
                    or AuthRoleRevokePermissionFieldNumber:
                    return AccessEffect.MayRestrict;
                case AuthDisableFieldNumber:
                    return AccessEffect.DisablesAuthentication;
                case AuthUserAddFieldNumber or AuthUserGrantRoleFieldNumber or AuthRoleAddFieldNumber:
                    return AccessEffect.Widens;
            }
            if (!request.TrySkip(tag))
                break;
        }
        return AccessEffect.None;
    }

    /// <summary>Returns whether an entry asks to disable authentication.</summary>
    public static bool Disables(Entry entry) => EffectOf(entry) == AccessEffect.DisablesAuthentication;

    // The v2 store keeps its users, its roles and whether they are enforced below /2.
    private static AccessEffect EffectOfV2(ReadOnlySpan<byte> data)
    {
        var request = new FieldReader(data);
        while (request.TryReadTag(out uint tag))
        {
            int field = WireFormat.GetTagFieldNumber(tag);
            if (field is not (Request.MethodFieldNumber or Request.PathFieldNumber))
            {
                if (!request.TrySkip(tag))
                    break;
            }
            else if (!request.TryReadBytes(out ReadOnlySpan<byte> text) || text.SequenceEqual("QGET"u8))
                break;
            else if (field == Request.PathFieldNumber)
                return text.StartsWith("/2"u8) ? AccessEffect.MayRestrict : AccessEffect.None;
        }
        return AccessEffect.None;
    }
}
