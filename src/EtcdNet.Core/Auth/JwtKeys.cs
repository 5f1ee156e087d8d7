using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Microsoft.IdentityModel.JsonWebTokens;
using Microsoft.IdentityModel.Tokens;

namespace EtcdNet.Core.Auth;

/// <summary>
/// The key that signs JWTs and the keys that verify them. Several verification keys exist during a key rotation.
/// Immutable.
/// </summary>
public sealed class JwtKeys
{
    // RFC 7518, 3.3.
    private const int RsaBitsMin = 2048;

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
        KeyFile open = new("pub-key", publicKeyFile), secret = new("priv-key", privateKeyFile);
        JwtKeys keys = method[0] switch
        {
            'H' => OfSecret(method, open, secret),
            'E' when method == Ed25519Key.Algorithm => OfPair(
                method, open, secret, Ed25519Key.OfPublic, Ed25519Key.OfSecret, static key => key.Public,
                static key => key),
            'E' => OfPair(
                method, open, secret, Elliptic, Elliptic, static key => key.ExportSubjectPublicKeyInfo(),
                static key => new ECDsaSecurityKey(key)),
            _ => OfPair(
                method, open, secret, Rsa, Rsa, static key => key.ExportSubjectPublicKeyInfo(),
                static key => new RsaSecurityKey(key)),
        };
        keys.TrySign();
        return keys;

        ECDsa Elliptic(PemBlock pem)
        {
            (ECCurve curve, string name) = method switch
            {
                "ES256" => (ECCurve.NamedCurves.nistP256, "P-256"),
                "ES384" => (ECCurve.NamedCurves.nistP384, "P-384"),
                _ => (ECCurve.NamedCurves.nistP521, "P-521"),
            };
            return Import(pem, ECDsa.Create(), $"sign-method {method} needs an EC key on the curve {name}",
                key => key.ExportParameters(includePrivateParameters: false).Curve.Oid?.Value == curve.Oid.Value);
        }

        RSA Rsa(PemBlock pem) => Import(
            pem, RSA.Create(), $"sign-method {method} needs an RSA key of at least {RsaBitsMin} bits",
            static key => key.KeySize >= RsaBitsMin);
    }

    /// <summary>Signs a test token, so that an unusable key fails now instead of at the first login.</summary>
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

    private static JwtKeys OfSecret(string method, KeyFile open, KeyFile file)
    {
        byte[] secret = file.Read(Secret) ?? throw new FormatException("JWT priv-key is missing");
        open.Read(same => same.AsSpan().SequenceEqual(secret)
            ? same
            : throw new FormatException($"{method} uses no public key; remove pub-key, or change sign-method"));
        int bytesMin = int.Parse(method.AsSpan(2), System.Globalization.CultureInfo.InvariantCulture) / 8;
        if (secret.Length < bytesMin)
            throw new FormatException($"JWT priv-key: {method} needs at least {bytesMin} bytes (RFC 7518, 3.2), the file has {secret.Length}");
        var key = new SymmetricSecurityKey(secret);
        // Sixteen bits show a wrong file, but cannot confirm a guess of the secret.
        return new JwtKeys(method, key, [key], [Convert.ToHexString(SHA256.HashData(secret), 0, 2)]);

        byte[] Secret(byte[] bytes)
        {
            string text = Pem.Text(bytes);
            return (Has("PUBLIC KEY") || Has("CERTIFICATE")) && !Has("PRIVATE KEY")
                ? throw new FormatException($"{method} needs a secret, but anyone who has this public key or "
                    + "certificate could sign tokens; use random bytes, or change sign-method")
                : bytes;

            bool Has(string label) => text.Contains(label + "-----", StringComparison.Ordinal);
        }
    }

    /// <summary>
    /// Loads asymmetric keys. The private key must match one of the public keys, or the member would reject its own
    /// tokens.
    /// </summary>
    private static JwtKeys OfPair<T>(
        string method, KeyFile open, KeyFile secret, Func<PemBlock, T> readPublic, Func<PemBlock, T> readPrivate,
        Func<T, byte[]> publicPart, Func<T, SecurityKey> use)
        where T : class
    {
        T[] accepted = open.Read(file => PublicKeys(file).Select(readPublic).ToArray()) ?? [];
        T? signing = secret.Read(file => readPrivate(Pem.PrivateKey(file)));
        if (signing is null && accepted.Length == 0)
            throw new FormatException("JWT pub-key or priv-key is missing");
        if (signing is not null && accepted.Length > 0 && !accepted.Any(key => publicPart(key).AsSpan().SequenceEqual(publicPart(signing))))
            throw new FormatException($"JWT pub-key and priv-key do not match: {open.Path}, {secret.Path}");
        T[] verifying = accepted.Length > 0 ? accepted : [signing!];
        return new JwtKeys(method, signing is null ? null : use(signing), verifying.Select(use),
            Array.ConvertAll(verifying, key => Convert.ToHexString(SHA256.HashData(publicPart(key)))));
    }

    /// <summary>Returns each key of a file, also those of its certificates, as a PEM block of its own.</summary>
    private static PemBlock[] PublicKeys(byte[] file)
    {
        IReadOnlyList<PemBlock> blocks = Pem.RequiredBlocks(file);
        Pem.RequireOnly(
            blocks, "public keys", static block => IsKey(block) || block.IsCertificate || block.IsParameters);
        X509Certificate2[] certificates =
            blocks.Any(static block => block.IsCertificate) ? Pem.Certificates(blocks, static _ => true) : [];
        PemBlock[] keys =
        [
            .. blocks.Where(IsKey),
            .. Signers(certificates).Select(static signer =>
                new PemBlock("PUBLIC KEY", signer.PublicKey.ExportSubjectPublicKeyInfo(), line: 0)),
        ];
        return keys.Length > 0 ? keys : throw new FormatException("the file contains no PEM public key or certificate");

        static bool IsKey(PemBlock block) => block.Label.EndsWith(" KEY", StringComparison.Ordinal);
    }

    /// <summary>Leaves out the CAs in the chains of other certificates, because they must not sign tokens.</summary>
    private static X509Certificate2[] Signers(X509Certificate2[] all)
    {
        // A certificate from "openssl req -x509" is a self-signed CA, even if it is meant only to hold a key.
        X509Certificate2[] issued = Array.FindAll(all, static each => each.Subject != each.Issuer || !IsCa(each));
        X509Certificate2[] signers = Array.FindAll(all, each => !issued.Any(other =>
            other.Issuer == each.Subject && (IsCa(each) || other.Subject != other.Issuer)));
        return issued.Length > 0 && signers.Except(all.Take(1)).FirstOrDefault(IsCa) is { } stray
            ? throw new FormatException($"the CA \"{stray.Subject}\" has issued no certificate in the file; remove "
                + "it, or replace it with its public key if it signs tokens")
            : signers;

        static bool IsCa(X509Certificate2 certificate) => certificate.Extensions
            .OfType<X509BasicConstraintsExtension>().Any(static kind => kind.CertificateAuthority);
    }

    private static T Import<T>(PemBlock pem, T key, string requirement, Func<T, bool> fits)
        where T : AsymmetricAlgorithm
    {
        try
        {
            key.ImportFromPem(pem.Encode());
        }
        catch (Exception error) when (error is CryptographicException or ArgumentException)
        {
            throw new FormatException($"{requirement}, but a key is of another type or damaged");
        }
        return fits(key) ? key : throw new FormatException(requirement);
    }

    /// <summary>A file with the name of its option. The path is empty if the option is not set.</summary>
    private readonly record struct KeyFile(string Option, string Path)
    {
        public T? Read<T>(Func<byte[], T> parse)
            where T : class
        {
            try
            {
                return Path.Length == 0 ? null : parse(File.ReadAllBytes(Path));
            }
            catch (IOException) when (Option == "priv-key" && !File.Exists(Path))
            {
                // The value may be the secret itself.
                throw new FormatException($"JWT {Option}: no such file; the value must be the path of the key");
            }
            catch (Exception error) when (error is IOException or UnauthorizedAccessException)
            {
                throw new FormatException($"JWT {Option}: {error.Message}");
            }
            catch (Exception error) when (error is FormatException or CryptographicException or ArgumentException)
            {
                throw new FormatException($"JWT {Option}: {Path}: {error.Message}");
            }
        }
    }
}
