namespace EtcdNet.StateMachine.V2;

/// <summary>Operations on the slash-separated paths of the v2 store.</summary>
internal static class StorePath
{
    public const string Root = "/";
    public const string Membership = "/0";
    public const string Keys = "/1";

    /// <summary>Returns the absolute path without empty, "." and ".." segments.</summary>
    public static string Clean(string path)
    {
        if (path is ['/', .., not '/']
            && !path.Contains("//", StringComparison.Ordinal)
            && !path.Contains("/.", StringComparison.Ordinal))
        {
            return path;
        }
        var names = new List<string>();
        foreach (string name in path.Split('/', StringSplitOptions.RemoveEmptyEntries))
        {
            if (name is not ("." or ".."))
                names.Add(name);
            else if (name == ".." && names.Count > 0)
                names.RemoveAt(names.Count - 1);
        }
        return Root + string.Join('/', names);
    }

    public static bool IsReadOnly(string path) => path is Root or Membership or Keys;

    /// <summary>Whether a path is a descendant of a directory. Both paths must be clean.</summary>
    public static bool IsBelow(string path, string directory) =>
        path.Length > directory.Length
        && path.StartsWith(directory, StringComparison.Ordinal)
        && (directory == Root || path[directory.Length] == '/');

    /// <summary>Returns the position of the first slash at or after a position, or the length of the path.</summary>
    public static int SegmentEnd(string path, int start) =>
        path.IndexOf('/', start) is >= 0 and int end ? end : path.Length;

    /// <summary>Compares strings in the order of their UTF-8 bytes, which is how etcd sorts keys.</summary>
    public static int Compare(string left, string right)
    {
        int common = left.AsSpan().CommonPrefixLength(right.AsSpan());
        return common == left.Length || common == right.Length
            ? left.Length - right.Length
            : Rank(left[common]) - Rank(right[common]);
    }

    // Rank surrogates last: they encode code points above U+FFFF, which sort after all others in UTF-8.
    private static int Rank(char unit) => char.IsSurrogate(unit) ? unit + 0x10000 : unit;
}
