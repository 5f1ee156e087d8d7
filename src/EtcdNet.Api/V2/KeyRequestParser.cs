using System.Globalization;
using EtcdNet.Configuration;
using EtcdNet.Core.V2;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.V2;

namespace EtcdNet.Api.V2;

/// <summary>
/// Converts the parameters of a /v2/keys request to a store request. If several are invalid, it reports the same error
/// as etcd.
/// </summary>
internal static class KeyRequestParser
{
    /// <summary>The directory of the store that holds the keys of clients.</summary>
    public const string StorePrefix = "/1";

    private const long NanosecondsPerSecond = 1_000_000_000;

    /// <param name="method">The HTTP method.</param>
    /// <param name="key">The decoded, canonical path after /v2/keys.</param>
    /// <param name="form">The parameters.</param>
    /// <param name="now">The time from which a TTL counts.</param>
    /// <exception cref="V2FormException">A parameter is invalid.</exception>
    public static (Request Request, bool OmitsNodes) Parse(string method, string key, V2Form form, DateTimeOffset now)
    {
        var request = new Request
        {
            Method = method,
            Path = StorePrefix + key.TrimEnd('/'),
            Val = form["value"] ?? "",
            PrevValue = form["prevValue"] ?? "",
            PrevIndex = Number(form, "prevIndex", V2ErrorCodes.IndexNaN),
            Since = Number(form, "waitIndex", V2ErrorCodes.IndexNaN),
            Recursive = Switch(form, "recursive"),
            Sorted = Switch(form, "sorted"),
            Wait = Switch(form, "wait"),
            Dir = Switch(form, "dir"),
            Quorum = Switch(form, "quorum"),
            Stream = Switch(form, "stream"),
        };
        if (request.Wait && method != "GET")
            throw new V2FormException(V2ErrorCodes.InvalidField, "\"wait\" can only be used with GET requests");
        if (form["prevValue"] is "")
            throw new V2FormException(V2ErrorCodes.PrevValueRequired, "\"prevValue\" cannot be empty");
        bool omitsNodes = Switch(form, "noValueOnSuccess");
        if (form["ttl"] is { Length: > 0 })
        {
            // A TTL of centuries overflows the 64-bit expiration time and wraps around, as it does in etcd.
            ulong seconds = Number(form, "ttl", V2ErrorCodes.TtlNaN);
            request.Expiration = unchecked(now.UnixNanoseconds() + ((long)seconds * NanosecondsPerSecond));
        }
        if (OptionalSwitch(form, "prevExist") is { } mustExist)
            request.PrevExist = mustExist;
        if (OptionalSwitch(form, "refresh") is { } refresh)
            request.Refresh = refresh;
        if (request.Refresh && request.Val.Length > 0)
            throw new V2FormException(V2ErrorCodes.RefreshValue, "A value was provided on a refresh");
        if (request.Refresh && !request.HasExpiration)
            throw new V2FormException(V2ErrorCodes.RefreshTtlRequired, "No TTL value set");
        return (request, omitsNodes);
    }

    private static ulong Number(V2Form form, string name, int errorCode)
    {
        if (form[name] is not { } text)
            return 0;
        // TryParse alone would accept trailing NUL characters.
        return !text.AsSpan().ContainsAnyExceptInRange('0', '9')
            && ulong.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out ulong value)
            ? value
            : throw new V2FormException(errorCode, $"invalid value for \"{name}\"");
    }

    private static bool Switch(V2Form form, string name) =>
        form[name] is { } text && (GoValue.TryParseBool(text, out bool value)
            ? value
            : throw new V2FormException(V2ErrorCodes.InvalidField, $"invalid value for \"{name}\""));

    private static bool? OptionalSwitch(V2Form form, string name)
    {
        if (form[name] is not { } text)
            return null;
        return GoValue.TryParseBool(text, out bool value)
            ? value
            : throw new V2FormException(V2ErrorCodes.InvalidField, $"invalid value for {name}");
    }
}
