using System.Security.Cryptography;

namespace EtcdNet.Core.Auth;

/// <summary>One block of a PEM file.</summary>
/// <param name="label">The type that its BEGIN line names.</param>
/// <param name="data">The decoded contents.</param>
/// <param name="line">The number of its first line.</param>
public sealed class PemBlock(string label, byte[] data, int line)
{
    /// <summary>The type that the BEGIN line names.</summary>
    public string Label => label;

    /// <summary>The decoded contents.</summary>
    public byte[] Data => data;

    /// <summary>The number of the first line.</summary>
    public int Line => line;

    /// <summary>Whether the block is a private key in any format.</summary>
    public bool IsKey => label.EndsWith("PRIVATE KEY", StringComparison.Ordinal);

    /// <summary>Whether the block is a certificate, also with a label such as <c>TRUSTED CERTIFICATE</c>.</summary>
    public bool IsCertificate => label.EndsWith("CERTIFICATE", StringComparison.Ordinal);

    /// <summary>Whether the block has the parameters that OpenSSL writes beside a key, which repeats them.</summary>
    public bool IsParameters => label.EndsWith(" PARAMETERS", StringComparison.Ordinal);

    /// <summary>Returns the block alone, in the form that .NET's importers accept.</summary>
    public string Encode() => PemEncoding.WriteString(label, data);
}
