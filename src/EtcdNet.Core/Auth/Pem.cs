using System.Formats.Asn1;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using System.Text.RegularExpressions;
using System.Text.Unicode;
using EtcdNet.Protocol.Wire;

namespace EtcdNet.Core.Auth;

/// <summary>
/// Parses PEM files. <see cref="PemEncoding"/> skips a block that it cannot read; here that is an error. The files may
/// have text between the blocks, and may be joined from parts with different encodings and line endings.
/// </summary>
public static partial class Pem
{
    /// <summary>Returns the blocks in file order; none if the file is not in PEM format.</summary>
    /// <exception cref="FormatException">A block is incomplete or damaged.</exception>
    public static IReadOnlyList<PemBlock> Blocks(byte[] file)
    {
        string text = Text(file);
        var blocks = new List<PemBlock>();
        (int line, int counted, int binaryLine) = (1, 0, 0);
        foreach (Match token in Tokens().Matches(text))
        {
            line += text.AsSpan(counted, token.Index - counted).Count('\n');
            counted = token.Index;
            if (token.Groups["label"].Success)
                blocks.Add(Decode(token.Groups["label"].Value, token.Groups["body"].Value, line));
            else if (token.Groups["stray"].Success)
                throw new FormatException($"line {line}: a PEM block is cut off, or its BEGIN or END line is damaged");
            else if (token.Groups["der"].Success)
                binaryLine = line;
        }
        if (blocks.Count > 0 && binaryLine > 0)
            throw new FormatException($"line {binaryLine}: DER data beside PEM blocks; convert it to PEM");
        return blocks.Count > 0 && file.AsSpan().IndexOf("\0\0\0"u8) >= 0
            ? throw new FormatException("the file contains a run of zero bytes; it is damaged or partly written")
            : blocks;
    }

    /// <summary>Returns the blocks of a file whose certificates or keys must be in PEM format.</summary>
    /// <exception cref="FormatException">A block is damaged, or the file is binary or PEM in base64.</exception>
    public static IReadOnlyList<PemBlock> RequiredBlocks(byte[] file) => Blocks(file) switch
    {
        [] when file is [0x30, ..] && !Utf8.IsValid(file) => throw new FormatException(
            "expected PEM, but the file is binary, like DER or PKCS#12; convert it with openssl"),
        // This is the beginning of a BEGIN line in base64.
        [] when Text(file).StartsWith("LS0tLS1CRUdJTi", StringComparison.Ordinal) => throw new FormatException(
            "expected PEM, but the file is PEM in base64, as in a Kubernetes Secret; decode it with \"base64 -d\""),
        var blocks => blocks,
    };

    /// <summary>Returns the certificates of a file that must contain nothing else.</summary>
    /// <exception cref="FormatException">The file has no certificate, or a block that is not a valid one.</exception>
    public static X509Certificate2[] Authorities(byte[] file) => Certificates(RequiredBlocks(file), static _ => false);

    /// <summary>Returns the certificates among the blocks.</summary>
    /// <param name="blocks">The blocks of a file.</param>
    /// <param name="belongs">Whether a block of another type may be in the file.</param>
    /// <exception cref="FormatException">A certificate is missing, or a block is invalid or misplaced.</exception>
    public static X509Certificate2[] Certificates(IReadOnlyList<PemBlock> blocks, Func<PemBlock, bool> belongs)
    {
        if (!blocks.Any(static block => block.IsCertificate))
        {
            throw new FormatException(blocks.Any(static block => block.IsKey)
                ? "the file contains a private key and no certificate; the files may have been switched"
                : "the file contains no PEM certificate");
        }
        RequireOnly(blocks, "certificates", block => block.IsCertificate || belongs(block));
        return [.. blocks.Where(static block => block.IsCertificate).Select(Certificate)];
    }

    /// <summary>Returns the private key of a file, which may also have its certificates and parameters.</summary>
    /// <exception cref="FormatException">The file does not have exactly one unencrypted private key.</exception>
    public static PemBlock PrivateKey(byte[] file)
    {
        IReadOnlyList<PemBlock> blocks = RequiredBlocks(file);
        if (blocks.FirstOrDefault(static block => block.IsKey) is not { } key)
        {
            throw new FormatException("the file contains no unencrypted PEM private key"
                + (blocks is [var first, ..] ? $", but a {first.Label} block" : ""));
        }
        RequireOnly(blocks, "one private key", block =>
            block.IsCertificate || block.IsParameters || block.Data.AsSpan().SequenceEqual(key.Data));
        return key;
    }

    /// <summary>Rejects a block that would have no effect.</summary>
    /// <exception cref="FormatException">A block does not belong in a file with this purpose.</exception>
    public static void RequireOnly(IEnumerable<PemBlock> blocks, string purpose, Func<PemBlock, bool> belongs)
    {
        if (blocks.FirstOrDefault(block => !belongs(block)) is { } other)
        {
            throw new FormatException(
                $"line {other.Line}: the {other.Label} block has no effect in a file for {purpose}; remove it");
        }
    }

    /// <summary>
    /// Returns the file without byte order marks, and with LF line endings. ASCII characters read the same in UTF-8 and
    /// in both forms of UTF-16.
    /// </summary>
    internal static string Text(byte[] file) => new StringBuilder(Encoding.Latin1.GetString(file))
        .Replace("\0", "").Replace("\u00EF\u00BB\u00BF", "").Replace("\u00FF\u00FE", "").Replace("\u00FE\u00FF", "")
        .Replace("\r\n", "\n").Replace('\r', '\n').ToString();

    private static PemBlock Decode(string label, string body, int line)
    {
        if (label == "ENCRYPTED PRIVATE KEY" || body.Contains("4,ENCRYPTED", StringComparison.Ordinal))
            throw new FormatException("the private key is encrypted; store it without a password");
        byte[] digits = Encoding.Latin1.GetBytes(body.Replace(" ", "").Replace("\t", ""));
        return GoBase64.TryDecode(digits, out ReadOnlyMemory<byte> data)
            ? new PemBlock(label, data.ToArray(), line)
            : throw new FormatException($"line {line}: the {label} block is not valid base64");
    }

    private static X509Certificate2 Certificate(PemBlock block)
    {
        try
        {
            AsnDecoder.ReadEncodedValue(block.Data, AsnEncodingRules.BER, out _, out _, out int length);
            // As in etcd, OpenSSL's trust settings are an error. Ignoring them would trust the CA too widely.
            return length == block.Data.Length
                ? X509CertificateLoader.LoadCertificate(block.Data)
                : throw new FormatException($"line {block.Line}: the certificate is followed by trust settings or "
                    + "other data; rewrite it with \"openssl x509 -clrtrust -clrreject\"");
        }
        catch (Exception error) when (error is CryptographicException or AsnContentException)
        {
            throw new FormatException($"malformed certificate at line {block.Line}: {error.Message}");
        }
    }

    [GeneratedRegex("""
        ^[ \t]*\#.*
        | (?<=^|\s|-----) -----BEGIN[ ](?<label>[A-Z0-9 .\#]{1,64})-----
            (?<body>(?>[\s\S]*?(?=-----))) -----END[ ]\k<label>-----
        | (?<stray>-----(BEGIN|END|B(EG?I?)?\z) | (BEGIN|END)[ ][A-Z0-9 ]{0,32}(CERTIFICATE|CRL|KEY)\b)
        | (?<der>0[\x81-\x84].{0,4}0)
        """, RegexOptions.Multiline | RegexOptions.IgnorePatternWhitespace | RegexOptions.ExplicitCapture)]
    private static partial Regex Tokens();
}
