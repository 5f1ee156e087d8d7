using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using Microsoft.IdentityModel.JsonWebTokens;
using Microsoft.IdentityModel.Tokens;

namespace EtcdNet.Core.Auth;

/// <summary>
/// The key that signs JWTs and the keys that verify them. Several verification keys exist during a key rotation.
/// Immutable.
/// </summary>
public sealed class JwtKeys
{
    private JwtKeys(string method, SecurityKey? signing, IEnumerable<SecurityKey> accepted, string[] fingerprints)
    {
        Fingerprints = fingerprints;
        Signer = signing is null ? null : new SigningCredentials(signing, method);
        Rules = new TokenValidationParameters
        {
            IssuerSigningKeys = [.. accepted],
            ValidAlgorithms = [method],
            ValidateIssuer = false,
            ValidateAudience = false,
            // JwtTokens.Read checks the time claims instead, because the JWT library would also accept a string where a
            // number is required.
            ValidateLifetime = false,
        };
    }

    /// <summary>
    /// The signing key, or null if only public keys are configured. Tokens must then be issued elsewhere, and password
    /// logins fail on this member.
    /// </summary>
    internal SigningCredentials? Signer { get; }

    /// <summary>Identifies each verification key, so that members can be compared. It reveals no secret.</summary>
    public IReadOnlyList<string> Fingerprints { get; }

    /// <summary>The parameters for signature verification.</summary>
    internal TokenValidationParameters Rules { get; }

    /// <summary>Reads the key files. An empty path means that the key is not configured.</summary>
    /// <exception cref="FormatException">A key is missing, unreadable or invalid.</exception>
    internal static JwtKeys Read(string method, string publicKeyFile, string privateKeyFile)
    {
        byte[]? open = ReadFile(publicKeyFile, "pub-key"), secret = ReadFile(privateKeyFile, "priv-key");
        JwtKeys keys = method[0] switch
        {
            'H' => OfSecret(method, secret),
            'E' when method == Ed25519Key.Algorithm => OfPair(method, open, secret, Ed25519Key.OfPublic, Ed25519Key.OfSecret, static key => key.Public, static key => key),
            'E' => OfPair(
                method, open, secret, static pem => Import(pem, ECDsa.Create, static certificate => certificate.GetECDsaPublicKey()), static pem => Import(pem, ECDsa.Create),
                static key => key.ExportSubjectPublicKeyInfo(), static key => new ECDsaSecurityKey(key)),
            _ => OfPair(
                method, open, secret, static pem => Import(pem, RSA.Create, static certificate => certificate.GetRSAPublicKey()), static pem => Import(pem, RSA.Create),
                static key => key.ExportSubjectPublicKeyInfo(), static key => new RsaSecurityKey(key)),
        };
        keys.TrySign();
        return keys;
    }

    /// <summary>
    /// Signs a test token, so that an unusable key (public, too short or on the wrong curve) fails now instead of at
    /// the first login.
    /// </summary>
    private void TrySign()
    {
        try
        {
            if (Signer is not null)
                new JsonWebTokenHandler().CreateToken("{}", Signer);
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            throw new FormatException($"JWT priv-key cannot sign with {Signer!.Algorithm}: {error.Message}");
        }
    }

    private static byte[]? ReadFile(string path, string name)
    {
        try
        {
            return path.Length == 0 ? null : File.ReadAllBytes(path);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            throw new FormatException($"JWT {name}: {error.Message}");
        }
    }

    private static JwtKeys OfSecret(string method, byte[]? secret)
    {
        if (secret is null)
            throw new FormatException("JWT priv-key is missing");
        int bytesMin = int.Parse(method.AsSpan(2), System.Globalization.CultureInfo.InvariantCulture) / 8;
        if (secret.Length < bytesMin)
            throw new FormatException($"JWT priv-key: {method} needs at least {bytesMin} bytes (RFC 7518, 3.2), the file has {secret.Length}");
        var key = new SymmetricSecurityKey(secret);
        // Sixteen bits show a wrong file, but cannot confirm a guess of the secret.
        return new JwtKeys(method, key, [key], [Convert.ToHexString(SHA256.HashData(secret), 0, 2)]);
    }

    /// <summary>
    /// Loads asymmetric keys. The private key must match one of the public keys, or the member would reject its own
    /// tokens.
    /// </summary>
    private static JwtKeys OfPair<T>(
        string method, byte[]? open, byte[]? secret, Func<string, T> readPublic, Func<string, T> readPrivate, Func<T, byte[]> publicPart, Func<T, SecurityKey> use)
        where T : class
    {
        T[] accepted = open is null ? [] : Named("pub-key", () => Array.ConvertAll(PublicKeys(Text(open)), pem => readPublic(pem)));
        T? signing = secret is null ? null : Named("priv-key", () => readPrivate(Text(secret)));
        if (signing is null && accepted.Length == 0)
            throw new FormatException("JWT pub-key or priv-key is missing");
        if (signing is not null && accepted.Length > 0 && !accepted.Any(key => publicPart(key).AsSpan().SequenceEqual(publicPart(signing))))
            throw new FormatException("JWT pub-key and priv-key do not match");
        T[] verifying = accepted.Length > 0 ? accepted : [signing!];
        return new JwtKeys(method, signing is null ? null : use(signing), verifying.Select(use),
            Array.ConvertAll(verifying, key => Convert.ToHexString(SHA256.HashData(publicPart(key)))));
    }

    private static string Text(byte[] file) => Encoding.UTF8.GetString(file).TrimStart('\uFEFF');

    private static T Named<T>(string name, Func<T> read)
    {
        try
        {
            return read();
        }
        catch (Exception error) when (error is CryptographicException or ArgumentException or DllNotFoundException or EntryPointNotFoundException)
        {
            throw new FormatException($"JWT {name}: {error.Message}");
        }
    }

    /// <summary>
    /// Returns every key in a PEM file and its first certificate. Later certificates belong to CAs, which must not sign
    /// tokens. If nothing is found, returns the entire text, so that the key parser reports the error.
    /// </summary>
    private static string[] PublicKeys(string pem)
    {
        var found = new List<string>();
        bool hasCertificate = false;
        ReadOnlySpan<char> rest = pem;
        while (PemEncoding.TryFind(rest, out PemFields fields))
        {
            bool isCertificate = rest[fields.Label].SequenceEqual("CERTIFICATE");
            if (isCertificate ? !hasCertificate : rest[fields.Label].EndsWith("KEY"))
                found.Add(rest[fields.Location].ToString());
            hasCertificate |= isCertificate;
            rest = rest[fields.Location.End..];
        }
        return found.Count > 0 ? [.. found] : [pem];
    }

    private static T Import<T>(string pem, Func<T> create, Func<X509Certificate2, T?>? ofCertificate = null)
        where T : AsymmetricAlgorithm
    {
        if (ofCertificate is not null && pem.StartsWith("-----BEGIN CERTIFICATE", StringComparison.Ordinal))
        {
            using X509Certificate2 certificate = X509Certificate2.CreateFromPem(pem);
            return ofCertificate(certificate) ?? throw new CryptographicException("wrong key type in the certificate");
        }
        T key = create();
        key.ImportFromPem(pem);
        return key;
    }
}
