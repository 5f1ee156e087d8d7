using System.Security.Cryptography;

namespace EtcdNet.Core.Auth;

/// <summary>Verifies Ed25519 signatures (RFC 8032), for which .NET has no API.</summary>
public static class Ed25519Signature
{
    /// <summary>Whether the owner of the 32-byte public key signed the message.</summary>
    /// <exception cref="CryptographicException">The key is malformed, or the platform lacks Ed25519.</exception>
    public static bool Verify(byte[] publicKey, ReadOnlySpan<byte> message, ReadOnlySpan<byte> signature) =>
        Ed25519Key.Verify(publicKey, message.ToArray(), signature.ToArray());
}
