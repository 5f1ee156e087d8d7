using System.Collections.Concurrent;
using System.Security.Cryptography;
using Org.BouncyCastle.Asn1.Pkcs;
using Org.BouncyCastle.Asn1.X509;
using Org.BouncyCastle.Crypto;
using Org.BouncyCastle.Crypto.Generators;
using Org.BouncyCastle.Crypto.Operators;
using Org.BouncyCastle.Crypto.Parameters;
using Org.BouncyCastle.Pkcs;
using Org.BouncyCastle.Security;
using Org.BouncyCastle.X509;

namespace EtcdNet.Conformance.Tls.Pki;

/// <summary>The key types that test certificates use.</summary>
internal enum KeyKind
{
    P256,
    P384,
    P521,
    P224,
    Secp256k1,
    Ed25519,
    Ed448,
    Rsa768,
    Rsa1024,
    Rsa2048,
    Rsa3072,
}

/// <summary>A key pair. Keys are shared between PKIs, because RSA keys are slow to generate.</summary>
internal sealed class TestKey
{
    private static readonly ConcurrentDictionary<(KeyKind, int), TestKey> s_keys = new();

    private readonly AsymmetricKeyParameter _private;

    private TestKey(KeyKind kind)
    {
        Kind = kind;
        (byte[] privateKey, PublicKey) = kind switch
        {
            KeyKind.P256 => Export(ECDsa.Create(ECCurve.NamedCurves.nistP256)),
            KeyKind.P384 => Export(ECDsa.Create(ECCurve.NamedCurves.nistP384)),
            KeyKind.P521 => Export(ECDsa.Create(ECCurve.NamedCurves.nistP521)),
            KeyKind.P224 => Export(ECDsa.Create(ECCurve.CreateFromValue("1.3.132.0.33"))),
            KeyKind.Secp256k1 => Export(ECDsa.Create(ECCurve.CreateFromValue("1.3.132.0.10"))),
            KeyKind.Ed25519 => Export(new Ed25519KeyPairGenerator()),
            KeyKind.Ed448 => Export(new Ed448KeyPairGenerator()),
            KeyKind.Rsa768 => Export(RSA.Create(768)),
            KeyKind.Rsa1024 => Export(RSA.Create(1024)),
            KeyKind.Rsa2048 => Export(RSA.Create(2048)),
            _ => Export(RSA.Create(3072)),
        };
        _private = PrivateKeyFactory.CreateKey(privateKey);
        PrivateKeyPem = PemEncoding.WriteString("PRIVATE KEY", privateKey);
    }

    public KeyKind Kind { get; }

    /// <summary>The encoded SubjectPublicKeyInfo.</summary>
    public byte[] PublicKey { get; }

    public string PrivateKeyPem { get; }

    public bool IsRsa => _private is RsaKeyParameters;

    /// <summary>The same kind and number always give the same key within a test run.</summary>
    public static TestKey Get(KeyKind kind, int number) => s_keys.GetOrAdd((kind, number), _ => new TestKey(kind));

    /// <summary>The encoded AlgorithmIdentifier, and a function that signs with that algorithm.</summary>
    /// <param name="hash">For example SHA256. Ignored for Edwards curves.</param>
    /// <param name="usesPss">Whether an RSA key uses PSS padding.</param>
    public (byte[] Algorithm, Func<byte[], byte[]> Sign) CreateSigner(string hash, bool usesPss)
    {
        string name = _private switch
        {
            RsaKeyParameters => usesPss ? $"{hash}withRSAandMGF1" : $"{hash}withRSA",
            ECKeyParameters => $"{hash}withECDSA",
            _ => Kind.ToString(),
        };
        var algorithm = (AlgorithmIdentifier)new Asn1SignatureFactory(name, _private).AlgorithmDetails;
        return (algorithm.GetDerEncoded(), Sign);

        byte[] Sign(byte[] data)
        {
            ISigner signer = SignerUtilities.InitSigner(name, forSigning: true, _private, new SecureRandom());
            signer.BlockUpdate(data);
            return signer.GenerateSignature();
        }
    }

    private static (byte[] Private, byte[] Public) Export(AsymmetricAlgorithm key)
    {
        using (key)
            return (key.ExportPkcs8PrivateKey(), key.ExportSubjectPublicKeyInfo());
    }

    private static (byte[] Private, byte[] Public) Export(IAsymmetricCipherKeyPairGenerator generator)
    {
        generator.Init(new KeyGenerationParameters(new SecureRandom(), 256));
        AsymmetricCipherKeyPair pair = generator.GenerateKeyPair();
        PrivateKeyInfo info = PrivateKeyInfoFactory.CreatePrivateKeyInfo(pair.Private);
        return (
            // OpenSSL 3.0 cannot read the newer form that includes the public key.
            new PrivateKeyInfo(info.PrivateKeyAlgorithm, info.ParsePrivateKey()).GetDerEncoded(),
            SubjectPublicKeyInfoFactory.CreateSubjectPublicKeyInfo(pair.Public).GetDerEncoded());
    }
}
