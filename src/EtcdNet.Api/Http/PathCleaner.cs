using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace EtcdNet.Api.Http;

/// <summary>
/// Cleans request paths as Go's server does. Go redirects a path with empty, <c>.</c> or <c>..</c> segments, even
/// escaped ones, to its canonical form. Proxies that filter by path rely on this, whereas Kestrel would serve the
/// canonical path directly.
/// </summary>
internal static class PathCleaner
{
    /// <summary>Returns the raw request target. In the native build, the indexer is much cheaper than Get.</summary>
    public static string RawTarget(this HttpContext context) =>
        ((IHttpRequestFeature)context.Features[typeof(IHttpRequestFeature)]!).RawTarget;

    /// <summary>Returns the redirect location, or null if the path is already canonical.</summary>
    /// <param name="target">The raw request target.</param>
    public static string? Of(string target)
    {
        int begin = BeginOfPath(target);
        if (begin < 0)
            return null;
        int end = target.IndexOf('?', begin);
        string path = end < 0 ? target[begin..] : target[begin..end];
        if (!path.Contains('%', StringComparison.Ordinal) && !path.Contains("/.", StringComparison.Ordinal) && !path.Contains("//", StringComparison.Ordinal))
            return null;
        path = Uri.UnescapeDataString(path);
        string shortest = Shorten(path);
        return shortest == path ? null : new PathString(shortest).ToUriComponent() + (end < 0 ? "" : target[end..]);
    }

    /// <summary>
    /// Finds the start of the path. The target may be in absolute form: <c>GET http://server/path</c>.
    /// </summary>
    private static int BeginOfPath(string target)
    {
        if (target.StartsWith('/'))
            return 0;
        int scheme = target.IndexOf("://", StringComparison.Ordinal);
        return scheme < 0 ? -1 : target.IndexOf('/', scheme + "://".Length);
    }

    private static string Shorten(string path)
    {
        string[] segments = path.Split('/');
        var kept = new List<string>();
        foreach (string segment in segments)
        {
            if (segment == ".." && kept.Count > 0)
                kept.RemoveAt(kept.Count - 1);
            else if (segment is not ("" or "." or ".."))
                kept.Add(segment);
        }
        return "/" + string.Join('/', kept) + (segments[^1].Length == 0 && kept.Count > 0 ? "/" : "");
    }
}
