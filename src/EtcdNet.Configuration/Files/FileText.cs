using EtcdNet.Configuration.Flags;
using EtcdNet.Runtime;

namespace EtcdNet.Configuration.Files;

/// <summary>Reads the <see cref="TextFile"/> that a setting names.</summary>
internal static class FileText
{
    /// <summary>Reads a file for <see cref="FileParser"/>, which rejects invalid bytes except in comments.</summary>
    /// <exception cref="ConfigurationException">The file cannot be read or is not text.</exception>
    public static string ReadYaml(string path) => Read(path, keepsInvalid: true);

    /// <summary>Reads the file of a secret. No error quotes a secret that was given instead of the path.</summary>
    /// <exception cref="ConfigurationException">The file cannot be read or is not text.</exception>
    public static string ReadSecret(string path) => Redactor.IsPath(path)
        ? Read(path, keepsInvalid: false)
        : throw new ConfigurationException(
            "no such file or directory, or no access to it; the value must be the path of a file, not the secret");

    private static string Read(string path, bool keepsInvalid)
    {
        try
        {
            return TextFile.Read(path, keepsInvalid);
        }
        catch (InvalidDataException error)
        {
            throw new ConfigurationException(error.Message);
        }
        catch (Exception error) when (error is FileNotFoundException or DirectoryNotFoundException)
        {
            throw new ConfigurationException($"open {path}: no such file or directory{StrayCharacters.Hint(path)}");
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            throw new ConfigurationException($"open {path}: {error.Message}");
        }
    }
}
