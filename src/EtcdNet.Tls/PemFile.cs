using System.Security.Cryptography.X509Certificates;
using EtcdNet.Core.Auth;

namespace EtcdNet.Tls;

/// <summary>Reads files for <see cref="Pem"/>, and names the file in its errors.</summary>
internal static class PemFile
{
    /// <summary>Reads and parses a file.</summary>
    /// <exception cref="TlsFileException">The file cannot be read, or the parser rejects it.</exception>
    public static T Read<T>(string path, Func<byte[], T> parse)
    {
        try
        {
            return parse(File.ReadAllBytes(path));
        }
        catch (Exception error) when (error is FileNotFoundException or DirectoryNotFoundException)
        {
            throw new TlsFileException($"open {path}", "no such file or directory");
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            throw new TlsFileException($"open {path}", error.Message);
        }
        catch (FormatException error)
        {
            throw new TlsFileException(path, error.Message);
        }
    }

    /// <summary>Reads all certificates of a file, which may also be a key file.</summary>
    /// <exception cref="TlsFileException">The file has no certificate, or an invalid or misplaced block.</exception>
    public static X509Certificate2[] ReadCertificates(string path) => Read(
        path,
        static file => Pem.Certificates(Pem.RequiredBlocks(file), static block => block.IsKey || block.IsParameters));
}
