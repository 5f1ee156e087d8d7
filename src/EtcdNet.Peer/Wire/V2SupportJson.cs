using System.Text.Json;
using EtcdNet.Core.Consensus.Peers;
using EtcdNet.Core.Versioning;

namespace EtcdNet.Peer.Wire;

/// <summary>Writes and reads a member's <see cref="V2Support"/> in the <c>/version</c> of its peer port.</summary>
public static class V2SupportJson
{
    private const string Field = "etcdnetV2";

    /// <summary>Returns the <c>etcdnetV2</c> field as a JSON name and value.</summary>
    public static string Format(V2Support support) => $"\"{Field}\":{(int)support}";

    /// <summary>
    /// Reads the <c>etcdnetV2</c> field, or infers v2 support from the member's version if the field is missing.
    /// </summary>
    internal static V2Support Read(JsonElement json)
    {
        if (json.TryGetProperty(Field, out JsonElement field))
            return (V2Support)field.GetInt32() is var known && Enum.IsDefined(known) ? known : V2Support.Unsupported;
        bool isEtcd35 = !json.TryGetProperty("etcdnet", out _)
            && json.TryGetProperty("etcdserver", out JsonElement version)
            && EtcdVersion.Minor(version.GetString()) is { Major: 3, Minor: 5 };
        return isEtcd35 ? V2Support.Etcd : V2Support.Unsupported;
    }
}
