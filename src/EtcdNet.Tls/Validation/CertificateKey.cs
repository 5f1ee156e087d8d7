using System.Formats.Asn1;
using System.Numerics;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using EtcdNet.Core.Auth;

namespace EtcdNet.Tls.Validation;

/// <summary>The public key of a certificate. The platform's cryptography library verifies the signatures.</summary>
internal sealed class CertificateKey
{
    /// <summary>The size of the smallest RSA key that is accepted.</summary>
    public const int MinRsaBits = 1024;

    /// <summary>The size of the largest RSA key that the remote side may send, which limits the CPU cost.</summary>
    public const int MaxRemoteRsaBits = 8192;

    /// <summary>P-224, P-256, P-384 and P-521.</summary>
    private static readonly string[] s_curves = ["1.3.132.0.33", "1.2.840.10045.3.1.7", "1.3.132.0.34", "1.3.132.0.35"];

    private readonly X509Certificate2 _certificate;
    private readonly KeyType? _type;

    /// <exception cref="AsnContentException">The key is malformed or uses an unsupported curve.</exception>
    public CertificateKey(X509Certificate2 certificate)
    {
        _certificate = certificate;
        string algorithm = certificate.GetKeyAlgorithm();
        switch (algorithm)
        {
            case "1.2.840.113549.1.1.1":
                AsnReader key = new AsnReader(certificate.GetPublicKey(), AsnEncodingRules.DER).ReadSequence();
                (_type, RsaBits) = (KeyType.Rsa, key.ReadInteger().GetBitLength());
                BigInteger exponent = key.ReadInteger();
                if (RsaBits < MinRsaBits)
                    Problem = $"x509: RSA keys of {RsaBits} bits are insecure; the minimum is {MinRsaBits}";
                else if (exponent < 3 || exponent > int.MaxValue)
                    Problem = "x509: unsupported RSA public exponent";
                break;
            case "1.2.840.10045.2.1":
                var parameters = new AsnReader(certificate.GetKeyAlgorithmParameters(), AsnEncodingRules.DER);
                if (!parameters.HasData || parameters.PeekTag() != Asn1Tag.ObjectIdentifier
                    || !s_curves.Contains(parameters.ReadObjectIdentifier()))
                {
                    throw new AsnContentException("unsupported elliptic curve; use P-256, P-384 or P-521 by name");
                }
                _type = KeyType.Ecdsa;
                break;
            case SignatureAlgorithm.Ed25519Oid:
                _type = KeyType.Ed25519;
                break;
            default:
                Problem = $"x509: unsupported public key algorithm {algorithm}";
                break;
        }
    }

    /// <summary>The size of an RSA key; 0 for other keys.</summary>
    public long RsaBits { get; }

    /// <summary>Why signatures of this key are not accepted; null if they are.</summary>
    public string? Problem { get; }

    /// <summary>Whether this key made the signature.</summary>
    public bool Verifies(SignatureAlgorithm algorithm, ReadOnlySpan<byte> data, ReadOnlySpan<byte> signature)
    {
        if (Problem is not null || algorithm.KeyType != _type)
            return false;
        try
        {
            if (_type == KeyType.Ed25519)
                return Ed25519Signature.Verify(_certificate.GetPublicKey(), data, signature);
            if (algorithm.Padding is { } padding)
            {
                using RSA? rsa = _certificate.GetRSAPublicKey();
                return rsa is not null && rsa.VerifyData(data, signature, algorithm.Hash, padding);
            }
            using ECDsa? ecdsa = _certificate.PublicKey.GetECDsaPublicKey();
            return ecdsa is not null
                && ecdsa.VerifyData(data, signature, algorithm.Hash, DSASignatureFormat.Rfc3279DerSequence);
        }
        catch (CryptographicException)
        {
            return false;
        }
    }
}
