namespace EtcdNet.Tls;

/// <summary>A loaded file of certificates or CRLs, and when its entries expire.</summary>
internal sealed class ExpiringFile
{
    private readonly Func<object> _version;
    private readonly Func<object, IEnumerable<Expiry>> _describe;

    private ExpiringFile(string flag, string path, Func<object> version, Func<object, IEnumerable<Expiry>> describe) =>
        (Flag, Path, _version, _describe) = (flag, path, version, describe);

    /// <summary>The name of the flag that configures the file.</summary>
    public string Flag { get; }

    /// <summary>The path of the file.</summary>
    public string Path { get; }

    /// <summary>Returns a sequence with one file, or an empty sequence if <paramref name="files"/> is null.</summary>
    public static IEnumerable<ExpiringFile> Of<T>(
        string flag, string path, ReloadedFiles<T>? files, Func<T, IEnumerable<Expiry>> describe)
        where T : class =>
        files is null ? [] : [new ExpiringFile(flag, path, () => files.Current, loaded => describe((T)loaded))];

    /// <summary>Reloads the file if it has changed, and returns the expiry of each certificate or CRL in it.</summary>
    /// <param name="version">Identifies the contents that the caller knows; initially null.</param>
    /// <returns>The entries in use, or null if the caller already knows them.</returns>
    public IEnumerable<Expiry>? ReadIfChanged(ref object? version)
    {
        object current = _version();
        if (ReferenceEquals(current, version))
            return null;
        version = current;
        return _describe(current);
    }
}
