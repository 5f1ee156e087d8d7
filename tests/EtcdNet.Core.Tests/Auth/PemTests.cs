using System.Security.Cryptography;
using System.Text;
using EtcdNet.Core.Auth;
using EtcdNet.Testing;
using EtcdNet.Testing.Certificates;

namespace EtcdNet.Core.Tests.Auth;

/// <summary>Every block of a PEM file is returned, or the file is an error.</summary>
public sealed class PemTests
{
    private const string Block = "-----BEGIN X509 CRL-----\nAQID\n-----END X509 CRL-----\n";

    private static readonly Encoding[] s_encodings = [Encoding.UTF8, Encoding.Unicode, Encoding.BigEndianUnicode];

    private static readonly string[] s_texts =
    [
        "", "\n", "# Főtanúsítvány\n", "Bag Attributes\n    localKeyID: 01 00\nsubject=/CN=Иван\n",
        "Certificate:\n    Data:\n        Version: 3 (0x2)\n", "----------\n", "GlobalSign\n==========\n",
        "# -----BEGIN CERTIFICATE-----\n# AQID\n# -----END CERTIFICATE-----\n",
    ];

    [Fact]
    public void The_unused_bits_of_the_last_digit_are_ignored() =>
        Assert.Equal("a"u8, Pem.Blocks(Encoding.ASCII.GetBytes(Block.Replace("AQID", "YR ==")))[0].Data);

    [Fact]
    public void A_key_in_another_format_is_refused_with_that_format()
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        byte[] base64 = Encoding.ASCII.GetBytes(
            Convert.ToBase64String(Encoding.ASCII.GetBytes(key.ExportPkcs8PrivateKeyPem())));
        Action<byte[]>[] readers = [static file => Pem.PrivateKey(file), static file => Pem.Authorities(file)];
        foreach (Action<byte[]> read in readers)
        {
            string Refusal(byte[] file) => Assert.Throws<FormatException>(() => read(file)).Message;
            Assert.Contains("DER or PKCS#12", Refusal(key.ExportPkcs8PrivateKey()), StringComparison.Ordinal);
            Assert.Contains("base64 -d", Refusal(base64), StringComparison.Ordinal);
            Assert.Contains("contains no", Refusal([.. "0 is text"u8]), StringComparison.Ordinal);
        }
    }

    [Fact]
    public void Files_as_people_save_and_join_them_yield_every_block()
    {
        var random = new Random(TestSeed.Next());
        for (int round = 0; round < 500; round++)
        {
            byte[][] contents = RandomContents(random);
            var file = new List<byte>();
            foreach (byte[] data in contents)
            {
                string before = s_texts[random.Next(s_texts.Length)];
                string text = (before.Length > 0 ? "\n" + before : "") + PemEncoding.WriteString("X509 CRL", data)
                    + (random.Next(2) == 0 ? "\n" : "");
                Encoding encoding = s_encodings[random.Next(s_encodings.Length)];
                file.AddRange(random.Next(2) == 0 ? encoding.GetPreamble() : []);
                file.AddRange(encoding.GetBytes(text.ReplaceLineEndings(random.Next(2) == 0 ? "\n" : "\r\n")));
            }
            Assert.Equal(contents, Pem.Blocks([.. file]).Select(static block => block.Data));
        }
    }

    [Fact]
    public void A_lost_or_changed_character_never_hides_a_block()
    {
        var random = new Random(TestSeed.Next());
        for (int round = 0; round < 2000; round++)
        {
            byte[][] contents = RandomContents(random);
            string text =
                string.Concat(contents.Select(static data => PemEncoding.WriteString("X509 CRL", data) + "\n"));
            int at = random.Next(text.Length);
            text = text[..at] + (random.Next(2) == 0 ? "" : (char)random.Next(256)) + text[(at + 1)..];
            int count = contents.Length;
            Exception? error = Record.Exception(() => count = Pem.Blocks(Encoding.Latin1.GetBytes(text)).Count);
            Assert.True(error is null or FormatException && count == contents.Length, text);
        }
    }

    [Fact]
    public void A_file_that_ends_inside_a_block_is_an_error()
    {
        for (int length = "-----B".Length; length < Block.TrimEnd().Length; length++)
            Assert.StartsWith("line 4: a PEM block is cut", Error(Block + Block[..length]), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("-----BEGIN X509 CRL-----\nAQ!D\n-----END X509 CRL-----", "line 4: the X509 CRL block is not valid")]
    [InlineData("-----BEGIN X509 CRL-----\nAQID\n-----END CERTIFICATE-----", "line 4: a PEM block is cut off")]
    [InlineData("-----BEGIN X509 CRL-----\nAQID\n" + Block, "line 4: a PEM block is cut off")]
    [InlineData("#" + Block, "line 6: a PEM block is cut off")]
    [InlineData(";" + Block, "line 4: a PEM block is cut off")]
    [InlineData("--BEGIN X509 CRL--\nAQID\n--END X509 CRL--", "line 4: a PEM block is cut off")]
    [InlineData("0\u0082\u0001\u00020\u0081", "line 4: DER data beside PEM blocks")]
    [InlineData("\0\0\0\0", "the file contains a run of zero bytes")]
    [InlineData("-----BEGIN EC PRIVATE KEY-----\nProc-Type: 4,ENCRYPTED\nDEK-Info: AES-128-CBC,00\n\nAQID\n"
        + "-----END EC PRIVATE KEY-----", "the private key is encrypted")]
    public void An_error_names_its_cause(string appended, string cause) =>
        Assert.StartsWith(cause, Error(Block + appended), StringComparison.Ordinal);

    [Theory]
    [InlineData(" ")]
    [InlineData("\r")]
    [InlineData("\n    ")]
    public void Any_white_space_can_separate_the_lines(string space) => Assert.Equal(
        2, Pem.Blocks(Encoding.ASCII.GetBytes((Block + Block).Replace("\n", space, StringComparison.Ordinal))).Count);

    [Fact]
    public void A_trusted_certificate_counts_unless_it_has_trust_settings()
    {
        using var ca = new TestCertificates();
        byte[] der = ca.Certificate.RawData;
        Assert.Equal(der, Assert.Single(Pem.Authorities(Trusted(der))).RawData);
        Assert.Contains(
            "trust settings", Assert.Throws<FormatException>(() => Pem.Authorities(Trusted([.. der, 0x30, 0]))).Message,
            StringComparison.Ordinal);

        static byte[] Trusted(byte[] data) =>
            Encoding.ASCII.GetBytes(PemEncoding.WriteString("TRUSTED CERTIFICATE", data));
    }

    private static string Error(string text) =>
        Assert.Throws<FormatException>(() => Pem.Blocks(Encoding.Latin1.GetBytes(text))).Message;

    private static byte[][] RandomContents(Random random) =>
    [
        .. Enumerable.Range(0, random.Next(1, 5)).Select(_ =>
        {
            byte[] data = new byte[random.Next(1, 120)];
            random.NextBytes(data);
            return data;
        }),
    ];
}
