namespace EtcdNet.Host.Tls;

/// <summary>A file of certificates, keys or revocations cannot be used.</summary>
/// <param name="what">The file, or what was to be done with it.</param>
/// <param name="why">What is wrong.</param>
internal sealed class TlsFileException(string what, string why) : Exception($"{what}: {why}")
{
    /// <summary>What is wrong, without the file.</summary>
    public string Reason { get; } = why;
}
