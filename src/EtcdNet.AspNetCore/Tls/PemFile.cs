using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;

namespace EtcdNet.AspNetCore.Tls;

/// <summary>
/// Reads PEM files leniently. They may have comments, OpenSSL's text dumps, any line endings and several blocks.
/// </summary>
internal static class PemFile
{
    private const string Certificate = "CERTIFICATE";

    /// <summary>Reads the contents of a file.</summary>
    /// <exception cref="TlsFileException">The file cannot be read.</exception>
    public static byte[] ReadBytes(string path)
    {
        try
        {
            return File.ReadAllBytes(path);
        }
        catch (Exception error) when (error is FileNotFoundException or DirectoryNotFoundException)
        {
            throw new TlsFileException($"open {path}", "no such file or directory");
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            throw new TlsFileException($"open {path}", error.Message);
        }
    }

    /// <summary>Returns the PEM blocks in file order.</summary>
    public static IReadOnlyList<PemBlock> Blocks(byte[] file)
    {
        var blocks = new List<PemBlock>();
        ReadOnlySpan<char> rest = Encoding.UTF8.GetString(file).TrimStart('\uFEFF');
        while (PemEncoding.TryFind(rest, out PemFields fields))
        {
            blocks.Add(new PemBlock(rest[fields.Label].ToString(), Convert.FromBase64String(rest[fields.Base64Data].ToString())));
            rest = rest[fields.Location.End..];
        }
        return blocks;
    }

    /// <summary>Reads all certificates of a file.</summary>
    /// <exception cref="TlsFileException">The file has no certificate, or a malformed one.</exception>
    public static X509Certificate2[] ReadCertificates(string path)
    {
        IReadOnlyList<PemBlock> blocks = Blocks(ReadBytes(path));
        X509Certificate2[] certificates = [.. blocks.Where(static block => block.Label == Certificate).Select(block => Load(path, block.Data))];
        if (certificates.Length > 0)
            return certificates;
        throw new TlsFileException(path, blocks.Any(static block => block.IsKey)
            ? "the file contains a private key and no certificate; the files may have been switched"
            : "the file contains no PEM certificate");
    }

    private static X509Certificate2 Load(string path, byte[] data)
    {
        try
        {
            return X509CertificateLoader.LoadCertificate(data);
        }
        catch (CryptographicException error)
        {
            throw new TlsFileException(path, $"malformed certificate: {error.Message}");
        }
    }
}

/// <summary>The label and decoded contents of one PEM block.</summary>
internal readonly record struct PemBlock(string Label, byte[] Data)
{
    /// <summary>Whether the block is a private key in any format.</summary>
    public bool IsKey => Label.EndsWith("PRIVATE KEY", StringComparison.Ordinal);
}
