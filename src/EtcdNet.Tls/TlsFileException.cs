namespace EtcdNet.Tls;

/// <summary>A certificate, key or CRL file is unusable.</summary>
/// <param name="what">The file, or the operation on it.</param>
/// <param name="why">The problem.</param>
internal sealed class TlsFileException(string what, string why) : Exception($"{what}: {why}")
{
    /// <summary>The problem, without the file name.</summary>
    public string Reason { get; } = why;
}
