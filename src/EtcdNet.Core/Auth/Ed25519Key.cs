using System.Security.Cryptography;
using Microsoft.IdentityModel.Tokens;
using Org.BouncyCastle.Asn1;
using Org.BouncyCastle.Asn1.EdEC;
using Org.BouncyCastle.Asn1.Pkcs;
using Org.BouncyCastle.Asn1.X509;
using Org.BouncyCastle.Crypto.Parameters;
using Org.BouncyCastle.Math.EC.Rfc8032;

namespace EtcdNet.Core.Auth;

/// <summary>
/// Connects BouncyCastle's Ed25519 to the JWT library for <c>sign-method=EdDSA</c> (RFC 8037), because .NET has no
/// Ed25519 API. Thread-safe.
/// </summary>
internal sealed class Ed25519Key : SecurityKey, ICryptoProvider
{
    /// <summary>The algorithm name in JWT headers.</summary>
    public const string Algorithm = "EdDSA";

    private readonly Ed25519PublicKeyParameters _public;
    private readonly Ed25519PrivateKeyParameters? _secret;

    private Ed25519Key(Ed25519PublicKeyParameters open, Ed25519PrivateKeyParameters? secret = null)
    {
        (_public, _secret) = (open, secret);
        CryptoProviderFactory = new() { CustomCryptoProvider = this, CacheSignatureProviders = false };
    }

    /// <inheritdoc/>
    public override int KeySize => Ed25519.PublicKeySize * 8;

    /// <summary>The 32 bytes of the public key.</summary>
    public byte[] Public => _public.GetEncoded();

    /// <summary>Reads a <c>PRIVATE KEY</c> block (RFC 8410).</summary>
    /// <exception cref="CryptographicException">It is not an Ed25519 key.</exception>
    public static Ed25519Key OfSecret(PemBlock block) => Read(block, "PRIVATE KEY", static data =>
    {
        var info = PrivateKeyInfo.GetInstance(data);
        RequireEd25519(info.PrivateKeyAlgorithm);
        var secret = new Ed25519PrivateKeyParameters(Asn1OctetString.GetInstance(info.ParsePrivateKey()).GetOctets());
        return new Ed25519Key(secret.GeneratePublicKey(), secret);
    });

    /// <summary>Reads a <c>PUBLIC KEY</c> block (RFC 8410).</summary>
    /// <exception cref="CryptographicException">It is not an Ed25519 key.</exception>
    public static Ed25519Key OfPublic(PemBlock block) => Read(block, "PUBLIC KEY", static data =>
    {
        var info = SubjectPublicKeyInfo.GetInstance(data);
        RequireEd25519(info.Algorithm);
        return new Ed25519Key(new Ed25519PublicKeyParameters(info.PublicKey.GetOctets()));
    });

    /// <inheritdoc/>
    public override bool IsSupportedAlgorithm(string algorithm) => algorithm == Algorithm;

    /// <inheritdoc/>
    public bool IsSupportedAlgorithm(string algorithm, params object[] args) =>
        algorithm == Algorithm && ReferenceEquals(args.FirstOrDefault(), this);

    /// <inheritdoc/>
    public object Create(string algorithm, params object[] args) => new Provider(this);

    /// <inheritdoc/>
    public void Release(object cryptoInstance)
    {
        // There is nothing to release, because signature providers own no resources.
    }

    private static Ed25519Key Read(PemBlock block, string label, Func<byte[], Ed25519Key> read)
    {
        if (block.Label != label)
            throw new CryptographicException($"the file has \"{block.Label}\" instead of \"{label}\"");
        try
        {
            return read(block.Data);
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            // BouncyCastle has no common exception type for malformed input.
            throw new CryptographicException($"not an Ed25519 key: {error.Message}", error);
        }
    }

    private static void RequireEd25519(AlgorithmIdentifier kind)
    {
        if (!kind.Algorithm.Equals(EdECObjectIdentifiers.id_Ed25519))
            throw new FormatException($"its algorithm is {kind.Algorithm}");
    }

    private sealed class Provider(Ed25519Key key) : SignatureProvider(key, Ed25519Key.Algorithm)
    {
        public override byte[] Sign(byte[] input)
        {
            byte[] signature = new byte[Ed25519.SignatureSize];
            (key._secret ?? throw new CryptographicException("a public key cannot sign"))
                .Sign(Ed25519.Algorithm.Ed25519, null, input, 0, input.Length, signature, 0);
            return signature;
        }

        public override bool Sign(ReadOnlySpan<byte> data, Span<byte> destination, out int bytesWritten)
        {
            bytesWritten = Sign(data.ToArray()).AsSpan().TryCopyTo(destination) ? Ed25519.SignatureSize : 0;
            return bytesWritten > 0;
        }

        public override bool Verify(byte[] input, byte[] signature) =>
            Verify(input, 0, input.Length, signature, 0, signature.Length);

        public override bool Verify(
            byte[] input, int inputOffset, int inputLength, byte[] signature, int signatureOffset,
            int signatureLength) => signatureLength == Ed25519.SignatureSize && key._public.Verify(
                Ed25519.Algorithm.Ed25519, null, input, inputOffset, inputLength, signature, signatureOffset);

        protected override void Dispose(bool disposing)
        {
            // The provider does not own the key.
        }
    }
}
