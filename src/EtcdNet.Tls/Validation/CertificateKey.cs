using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Org.BouncyCastle.Asn1;
using Org.BouncyCastle.Asn1.Pkcs;
using Org.BouncyCastle.Asn1.X509;
using Org.BouncyCastle.Math.EC.Rfc8032;

namespace EtcdNet.Tls.Validation;

/// <summary>
/// The public key of a certificate, and the signature algorithms that are accepted. The platform verifies RSA and ECDSA
/// signatures, because BouncyCastle needs more CPU time for them.
/// </summary>
internal sealed class CertificateKey
{
    /// <summary>The size of the largest RSA key that the remote side may send, which limits the CPU cost.</summary>
    public const int MaxRemoteRsaBits = 8192;

    private const int MinRsaBits = 1024;
    private const string RsaOid = "1.2.840.113549.1.1.1", EcOid = "1.2.840.10045.2.1", Ed25519Oid = "1.3.101.112";

    /// <summary>P-224, P-256, P-384 and P-521.</summary>
    private static readonly string[] s_curves = ["1.3.132.0.33", "1.2.840.10045.3.1.7", "1.3.132.0.34", "1.3.132.0.35"];

    private readonly X509Certificate2 _certificate;
    private readonly string _type;

    public CertificateKey(X509Certificate2 certificate, SubjectPublicKeyInfo key)
    {
        (_certificate, _type) = (certificate, key.Algorithm.Algorithm.Id);
        if (_type == EcOid && !s_curves.Contains((key.Algorithm.Parameters as DerObjectIdentifier)?.Id))
            throw new FormatException("unsupported elliptic curve; use P-256, P-384 or P-521 by name");
        if (_type == RsaOid)
        {
            var rsa = RsaPublicKeyStructure.GetInstance(key.ParsePublicKey());
            RsaBits = rsa.Modulus.BitLength;
            if (RsaBits < MinRsaBits)
                Problem = $"x509: RSA keys of {RsaBits} bits are insecure; the minimum is {MinRsaBits}";
            else if (rsa.PublicExponent.BitLength is < 2 or > 31)
                Problem = "x509: unsupported RSA public exponent";
        }
        else if (_type is not (EcOid or Ed25519Oid))
        {
            Problem = $"x509: unsupported public key algorithm {_type}";
        }
    }

    /// <summary>The size of an RSA key; 0 for other keys.</summary>
    public int RsaBits { get; }

    /// <summary>Why signatures of this key are not accepted; null if they are.</summary>
    public string? Problem { get; }

    /// <summary>Returns null for an algorithm that is weak or unsupported.</summary>
    public static Scheme? SchemeOf(AlgorithmIdentifier algorithm) => algorithm.Algorithm.Id switch
    {
        "1.2.840.113549.1.1.10" when RsassaPssParameters.GetInstance(algorithm.Parameters) is { } pss =>
            (pss.HashAlgorithm.Algorithm.Id, pss.SaltLength.IntValueExact) switch
            {
                ("2.16.840.1.101.3.4.2.1", 32) => new(RsaOid, HashAlgorithmName.SHA256, RSASignaturePadding.Pss),
                ("2.16.840.1.101.3.4.2.2", 48) => new(RsaOid, HashAlgorithmName.SHA384, RSASignaturePadding.Pss),
                ("2.16.840.1.101.3.4.2.3", 64) => new(RsaOid, HashAlgorithmName.SHA512, RSASignaturePadding.Pss),
                _ => null,
            },
        "1.2.840.113549.1.1.11" => new(RsaOid, HashAlgorithmName.SHA256, RSASignaturePadding.Pkcs1),
        "1.2.840.113549.1.1.12" => new(RsaOid, HashAlgorithmName.SHA384, RSASignaturePadding.Pkcs1),
        "1.2.840.113549.1.1.13" => new(RsaOid, HashAlgorithmName.SHA512, RSASignaturePadding.Pkcs1),
        "1.2.840.10045.4.3.2" => new(EcOid, HashAlgorithmName.SHA256),
        "1.2.840.10045.4.3.3" => new(EcOid, HashAlgorithmName.SHA384),
        "1.2.840.10045.4.3.4" => new(EcOid, HashAlgorithmName.SHA512),
        Ed25519Oid when algorithm.Parameters is null => new(Ed25519Oid, default),
        _ => null,
    };

    /// <summary>Whether this key made the signature.</summary>
    public bool Verifies(Scheme scheme, byte[] data, byte[] signature)
    {
        if (Problem is not null || scheme.KeyType != _type)
            return false;
        try
        {
            if (_type == Ed25519Oid)
            {
                return _certificate.GetPublicKey() is { Length: 32 } key && signature.Length == Ed25519.SignatureSize
                    && Ed25519.Verify(signature, 0, key, 0, data, 0, data.Length);
            }
            if (scheme.Padding is { } padding)
            {
                using RSA? rsa = _certificate.GetRSAPublicKey();
                return rsa is not null && rsa.VerifyData(data, signature, scheme.Hash, padding);
            }
            using ECDsa? ecdsa = _certificate.PublicKey.GetECDsaPublicKey();
            return ecdsa is not null
                && ecdsa.VerifyData(data, signature, scheme.Hash, DSASignatureFormat.Rfc3279DerSequence);
        }
        catch (CryptographicException)
        {
            return false;
        }
    }

    /// <summary>An accepted signature algorithm: the OID of its key type, its hash, and for RSA its padding.</summary>
    public sealed record Scheme(string KeyType, HashAlgorithmName Hash, RSASignaturePadding? Padding = null);
}
