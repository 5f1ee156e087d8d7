using System.Formats.Asn1;
using System.Runtime.InteropServices;
using System.Security.Cryptography;
using Microsoft.IdentityModel.Tokens;

namespace EtcdNet.Core.Auth;

/// <summary>
/// An Ed25519 key (RFC 8032) that signs and verifies JWTs with <c>sign-method=EdDSA</c> (RFC 8037). It uses the
/// system's libcrypto (OpenSSL 3), because .NET has no Ed25519 API. Keys are read from PEM files in PKCS #8 or
/// SubjectPublicKeyInfo format (RFC 8410). Thread-safe.
/// </summary>
/// <remarks>
/// NSec.Cryptography would add a second native library, libsodium. .NET already needs libcrypto on Linux.
/// </remarks>
internal sealed partial class Ed25519Key : SecurityKey, ICryptoProvider
{
    /// <summary>The algorithm name in JWT headers.</summary>
    public const string Algorithm = "EdDSA";

    private const int KeyBytes = 32;
    private const int SignatureBytes = 64;
    private const int KindEd25519 = 1087;
    private const string Oid = "1.3.101.112";

    private readonly NativeKey _key;

    private Ed25519Key(NativeKey key)
    {
        _key = key;
        CryptoProviderFactory = new CryptoProviderFactory { CustomCryptoProvider = this, CacheSignatureProviders = false };
    }

    /// <inheritdoc/>
    public override int KeySize => KeyBytes * 8;

    /// <summary>The 32 bytes of the public key.</summary>
    public byte[] Public
    {
        get
        {
            byte[] bytes = new byte[KeyBytes];
            nuint length = KeyBytes;
            Check(GetPublic(_key, bytes, ref length) == 1 && length == KeyBytes);
            return bytes;
        }
    }

    /// <summary>Parses a <c>PRIVATE KEY</c> PEM block.</summary>
    /// <exception cref="CryptographicException">It is not an Ed25519 key, or libcrypto lacks Ed25519.</exception>
    public static Ed25519Key OfSecret(string pem)
    {
        byte[] bytes = Read(pem, "PRIVATE KEY", static outer =>
        {
            outer.ReadInteger();
            RequireKind(outer);
            return AsnDecoder.ReadOctetString(outer.ReadOctetString(), AsnEncodingRules.DER, out _);
        });
        return new Ed25519Key(Load(() => NewSecret(KindEd25519, 0, bytes, KeyBytes))).Usable();
    }

    /// <summary>Parses a <c>PUBLIC KEY</c> PEM block.</summary>
    /// <exception cref="CryptographicException">It is not an Ed25519 key, or libcrypto lacks Ed25519.</exception>
    public static Ed25519Key OfPublic(string pem)
    {
        byte[] bytes = Read(pem, "PUBLIC KEY", static outer =>
        {
            RequireKind(outer);
            return outer.ReadBitString(out _);
        });
        return new Ed25519Key(Load(() => NewPublic(KindEd25519, 0, bytes, KeyBytes))).Usable();
    }

    /// <inheritdoc/>
    public override bool IsSupportedAlgorithm(string algorithm) => algorithm == Algorithm;

    /// <inheritdoc/>
    public bool IsSupportedAlgorithm(string algorithm, params object[] args) => algorithm == Algorithm && ReferenceEquals(args.FirstOrDefault(), this);

    /// <inheritdoc/>
    public object Create(string algorithm, params object[] args) => new Provider(this);

    /// <inheritdoc/>
    public void Release(object cryptoInstance)
    {
        // There is nothing to release, because signature providers own no resources.
    }

    private byte[] Sign(byte[] message)
    {
        byte[] signature = new byte[SignatureBytes];
        nuint length = SignatureBytes;
        nint context = NewContext();
        try
        {
            Check(context != 0 && SignInit(context, 0, 0, 0, _key) == 1 && Sign(context, signature, ref length, message, (nuint)message.Length) == 1 && length == SignatureBytes);
            return signature;
        }
        finally
        {
            FreeContext(context);
        }
    }

    /// <summary>Verifies one signature with a raw public key.</summary>
    public static bool Verify(byte[] publicKey, byte[] message, byte[] signature)
    {
        using NativeKey key = Load(() => NewPublic(KindEd25519, 0, publicKey, (nuint)publicKey.Length));
        Check(!key.IsInvalid);
        return Verify(key, message, signature);
    }

    private bool Verify(byte[] message, byte[] signature) => Verify(_key, message, signature);

    private static bool Verify(NativeKey key, byte[] message, byte[] signature)
    {
        nint context = NewContext();
        try
        {
            Check(context != 0 && VerifyInit(context, 0, 0, 0, key) == 1);
            return signature.Length == SignatureBytes && Verify(context, signature, SignatureBytes, message, (nuint)message.Length) == 1;
        }
        finally
        {
            FreeContext(context);
        }
    }

    /// <summary>
    /// Creates a native key. This is always the first call into libcrypto, so a missing library is reported here.
    /// </summary>
    private static NativeKey Load(Func<NativeKey> create)
    {
        const string Missing = "Ed25519 requires Linux with OpenSSL 3";
        try
        {
            return OperatingSystem.IsLinux() ? create() : throw new CryptographicException(Missing);
        }
        catch (Exception error) when (error is DllNotFoundException or EntryPointNotFoundException)
        {
            throw new CryptographicException(Missing, error);
        }
    }

    private Ed25519Key Usable()
    {
        Check(!_key.IsInvalid);
        return this;
    }

    private static byte[] Read(string pem, string label, Func<AsnReader, byte[]> read)
    {
        try
        {
            PemFields fields = PemEncoding.Find(pem);
            if (!pem.AsSpan()[fields.Label].SequenceEqual(label))
                throw new CryptographicException($"the file has \"{pem[fields.Label]}\" instead of \"{label}\"");
            byte[] key = read(new AsnReader(Convert.FromBase64String(pem[fields.Base64Data]), AsnEncodingRules.DER).ReadSequence());
            return key.Length == KeyBytes ? key : throw new CryptographicException("an Ed25519 key must be 32 bytes");
        }
        catch (Exception error) when (error is ArgumentException or AsnContentException or FormatException)
        {
            throw new CryptographicException(error.Message, error);
        }
    }

    private static void RequireKind(AsnReader outer)
    {
        if (outer.ReadSequence().ReadObjectIdentifier() is var kind && kind != Oid)
            throw new CryptographicException($"not an Ed25519 key (algorithm {kind})");
    }

    private static void Check(bool done)
    {
        if (!done)
            throw new CryptographicException("an Ed25519 operation failed in libcrypto");
    }

    [LibraryImport("libcrypto.so.3", EntryPoint = "EVP_PKEY_new_raw_private_key")]
    private static partial NativeKey NewSecret(int kind, nint engine, byte[] key, nuint length);

    [LibraryImport("libcrypto.so.3", EntryPoint = "EVP_PKEY_new_raw_public_key")]
    private static partial NativeKey NewPublic(int kind, nint engine, byte[] key, nuint length);

    [LibraryImport("libcrypto.so.3", EntryPoint = "EVP_PKEY_get_raw_public_key")]
    private static partial int GetPublic(NativeKey key, byte[] bytes, ref nuint length);

    [LibraryImport("libcrypto.so.3", EntryPoint = "EVP_MD_CTX_new")]
    private static partial nint NewContext();

    [LibraryImport("libcrypto.so.3", EntryPoint = "EVP_MD_CTX_free")]
    private static partial void FreeContext(nint context);

    [LibraryImport("libcrypto.so.3", EntryPoint = "EVP_DigestSignInit")]
    private static partial int SignInit(nint context, nint inner, nint digest, nint engine, NativeKey key);

    [LibraryImport("libcrypto.so.3", EntryPoint = "EVP_DigestSign")]
    private static partial int Sign(nint context, byte[] signature, ref nuint signatureLength, byte[] message, nuint length);

    [LibraryImport("libcrypto.so.3", EntryPoint = "EVP_DigestVerifyInit")]
    private static partial int VerifyInit(nint context, nint inner, nint digest, nint engine, NativeKey key);

    [LibraryImport("libcrypto.so.3", EntryPoint = "EVP_DigestVerify")]
    private static partial int Verify(nint context, byte[] signature, nuint signatureLength, byte[] message, nuint length);

    [LibraryImport("libcrypto.so.3", EntryPoint = "EVP_PKEY_free")]
    private static partial void FreeKey(nint key);

    /// <summary>
    /// A native key that is freed only after its last use, because keys can be reloaded while tokens are being
    /// verified.
    /// </summary>
    private sealed class NativeKey() : SafeHandle(0, ownsHandle: true)
    {
        public override bool IsInvalid => handle == 0;

        protected override bool ReleaseHandle()
        {
            FreeKey(handle);
            return true;
        }
    }

    private sealed class Provider(Ed25519Key key) : SignatureProvider(key, Ed25519Key.Algorithm)
    {
        public override byte[] Sign(byte[] input) => key.Sign(input);

        public override bool Sign(ReadOnlySpan<byte> data, Span<byte> destination, out int bytesWritten)
        {
            bytesWritten = key.Sign(data.ToArray()).AsSpan().TryCopyTo(destination) ? SignatureBytes : 0;
            return bytesWritten > 0;
        }

        public override bool Verify(byte[] input, byte[] signature) => key.Verify(input, signature);

        public override bool Verify(byte[] input, int inputOffset, int inputLength, byte[] signature, int signatureOffset, int signatureLength) =>
            key.Verify(input.AsSpan(inputOffset, inputLength).ToArray(), signature.AsSpan(signatureOffset, signatureLength).ToArray());

        protected override void Dispose(bool disposing)
        {
            // The provider does not own the key.
        }
    }
}
