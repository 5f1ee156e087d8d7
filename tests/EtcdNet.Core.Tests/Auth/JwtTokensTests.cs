using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using EtcdNet.Core.Auth;
using EtcdNet.StateMachine.Auth;
using EtcdNet.StateMachine.Errors;
using EtcdNet.Testing;
using EtcdNet.Testing.Certificates;
using Microsoft.IdentityModel.Tokens;

namespace EtcdNet.Core.Tests.Auth;

/// <summary>Tests signing and verifying JWTs.</summary>
public sealed class JwtTokensTests : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("etcdnet-jwt-").FullName;
    private readonly ManualTimeProvider _time = new();

    [Theory]
    [InlineData("RS256")]
    [InlineData("PS512")]
    [InlineData("ES256")]
    [InlineData("ES512")]
    [InlineData("HS384")]
    [InlineData("EdDSA")]
    public async Task A_token_says_who_and_since_when_until_it_ends(string method)
    {
        (string open, string secret) = Keys(method);
        var signer = new JwtTokens(Options($"jwt,sign-method={method},priv-key={secret},ttl=10m"), _time);
        string token = signer.Issue("bob", 7, ".1");
        Assert.Equal(new Caller("bob", 7), await signer.IdentifyAsync(token, 9, CancellationToken.None));
        if (open.Length > 0)
        {
            var verifier = new JwtTokens(Options($"jwt,sign-method={method},pub-key={open}"), _time);
            Assert.Equal(new Caller("bob", 7), await verifier.IdentifyAsync(token, 9, CancellationToken.None));
            Assert.Equal("auth: token signing attempted with verify-only key", Assert.Throws<EtcdException>(() => verifier.Issue("bob", 7, "")).Message);
        }
        _time.Advance(TimeSpan.FromMinutes(10));
        Assert.Null(await signer.IdentifyAsync(token, 9, CancellationToken.None));
    }

    [Fact]
    public async Task What_was_not_signed_with_this_key_and_method_is_nothing()
    {
        (string open, string secret) = Keys("RS256");
        var tokens = new JwtTokens(Options($"jwt,sign-method=RS256,pub-key={open},priv-key={secret}"), _time);
        string good = tokens.Issue("bob", 7, "");
        string[] parts = good.Split('.');
        (_, string other) = Keys("RS256");
        // Algorithm confusion attack: the public key is used as an HMAC secret.
        string confused = SignWithHmac(open, """{"username":"root","revision":7}""");
        string[] forged =
        [
            "", "x", "a.b.c", $"{parts[0]}.{parts[1]}.", $"{parts[0]}.{parts[1]}.{parts[2][..^4]}AAAA",
            $"{Base64("""{"alg":"none","typ":"JWT"}""")}.{parts[1]}.", confused,
            new JwtTokens(Options($"jwt,sign-method=RS256,priv-key={other}"), _time).Issue("root", 7, ""),
            new JwtTokens(Options($"jwt,sign-method=RS384,priv-key={secret}"), _time).Issue("root", 7, ""),
            $"{parts[0]}.{Base64("""{"username":"root","revision":7,"exp":99999999999}""")}.{parts[2]}",
        ];
        foreach (string token in forged)
            Assert.Null(await tokens.IdentifyAsync(token, 9, CancellationToken.None));
        Assert.NotNull(await tokens.IdentifyAsync(good, 9, CancellationToken.None));
    }

    [Theory]
    [InlineData("", 7)]
    [InlineData("\"revision\":7.5", 7)]
    [InlineData("\"revision\":7.0", 7)]
    [InlineData("\"revision\":0", 0)]
    [InlineData("\"revision\":\"7\"")]
    [InlineData("\"revision\":-1")]
    [InlineData("\"revision\":1e300")]
    [InlineData("\"revision\":true")]
    [InlineData("\"revision\":null")]
    [InlineData("\"revision\":[7]")]
    [InlineData("\"username\":5")]
    [InlineData("\"username\":\"\"")]
    [InlineData("\"username\":null")]
    [InlineData("\"username\":true")]
    [InlineData("\"username\":[\"bob\"]")]
    [InlineData("\"exp\":0", 7)]
    [InlineData("\"exp\":99999999999.5", 7)]
    [InlineData("\"exp\":\"99999999999\"")]
    [InlineData("\"exp\":-5")]
    [InlineData("\"exp\":5")]
    [InlineData("\"exp\":1e300")]
    [InlineData("\"exp\":null")]
    [InlineData("\"exp\":true")]
    [InlineData("\"nbf\":0", 7)]
    [InlineData("\"nbf\":5", 7)]
    [InlineData("\"nbf\":-5", 7)]
    [InlineData("\"nbf\":99999999999")]
    [InlineData("\"nbf\":\"5\"")]
    [InlineData("\"nbf\":null")]
    [InlineData("\"iat\":99999999999", 7)]
    public async Task A_claim_of_the_wrong_type_makes_a_token_worthless(string claim, int revision = -1)
    {
        (_, string secret) = Keys("HS256");
        var tokens = new JwtTokens(Options($"jwt,sign-method=HS256,priv-key={secret}"), _time);
        _time.Advance(TimeSpan.FromDays(1)); // the clock starts in 1970
        // If two claims have the same name, the last one wins.
        string signed = $"{Base64("""{"alg":"HS256","typ":"JWT"}""")}.{Base64($$"""{"username":"bob","revision":7{{(claim.Length > 0 ? "," : "")}}{{claim}}}""")}";
        string token = $"{signed}.{Base64UrlEncoder.Encode(HMACSHA256.HashData(File.ReadAllBytes(secret), System.Text.Encoding.ASCII.GetBytes(signed)))}";
        Assert.Equal(revision < 0 ? null : new Caller("bob", (ulong)revision), await tokens.IdentifyAsync(token, 9, CancellationToken.None));
    }

    [Theory]
    [InlineData("", "unknown token type: it must be simple or jwt")]
    [InlineData("x", "unknown token type: it must be simple or jwt")]
    [InlineData("simple,a", "invalid token option: it must be name=value")]
    [InlineData("jwt,ttl=1m,ttl=1m", "invalid token option \"ttl\": it is given twice")]
    [InlineData("jwt,colour=red", "unknown JWT options: colour")]
    [InlineData("jwt", "JWT sign-method \"\" is not one of")]
    [InlineData("jwt,sign-method=none", "JWT sign-method \"none\" is not one of")]
    [InlineData("jwt,sign-method=RS256", "JWT pub-key or priv-key is missing")]
    [InlineData("jwt,sign-method=HS256", "JWT priv-key is missing")]
    [InlineData("jwt,sign-method=RS256,ttl=0s", "JWT ttl \"0s\" is not a positive duration")]
    [InlineData("jwt,sign-method=RS256,ttl=soon", "JWT ttl \"soon\" is not a positive duration")]
    [InlineData("jwt,sign-method=RS256,pub-key=/nowhere", "JWT pub-key: ")]
    public void What_is_wrong_is_named(string text, string error) =>
        Assert.StartsWith(error, Assert.Throws<FormatException>(() => Parse(text)).Message, StringComparison.Ordinal);

    [Fact]
    public void Keys_that_do_not_fit_are_refused()
    {
        (string open, _) = Keys("RS256");
        (_, string secret) = Keys("RS256");
        (string elliptic, _) = Keys("ES256");
        string shortSecret = Write("short", "x");
        using var weak = RSA.Create(1024);
        using var ca = new TestCertificates();
        string small = Write("small", weak.ExportSubjectPublicKeyInfoPem());
        string two = Write("two", File.ReadAllText(secret) + weak.ExportRSAPrivateKeyPem());
        string cut = Write("cut", File.ReadAllText(open) + File.ReadAllText(open)[..100]);
        string list = Write("list", File.ReadAllText(open) + File.ReadAllText(ca.Revoke()));
        Wrong($"RS256,pub-key={open},priv-key={secret}", $"pub-key and priv-key do not match: {open}, {secret}");
        Wrong($"RS256,priv-key={open}", $"priv-key: {open}: the file contains no unencrypted PEM private key");
        Wrong($"RS256,priv-key={two}", "the RSA PRIVATE KEY block has no effect");
        Wrong($"RS256,pub-key={elliptic}", $"pub-key: {elliptic}: sign-method RS256 needs an RSA key");
        Wrong($"PS256,pub-key={small}", $"pub-key: {small}: sign-method PS256 needs an RSA key of at least 2048 bits");
        Wrong($"ES384,pub-key={elliptic}", $"{elliptic}: sign-method ES384 needs an EC key on the curve P-384");
        Wrong($"ES256,priv-key={Keys("ES512").Secret}", "sign-method ES256 needs an EC key on the curve P-256");
        Wrong($"RS256,pub-key={cut}", "a PEM block is cut off");
        Wrong($"RS256,pub-key={list}", "the X509 CRL block has no effect");
        Wrong($"HS256,priv-key={shortSecret}", "priv-key: HS256 needs at least 32 bytes");
        Wrong($"HS256,priv-key={open}", $"priv-key: {open}: HS256 needs a secret");
        Wrong($"HS256,priv-key={ca.Authority}", "HS256 needs a secret");
        Wrong($"HS256,pub-key={open},priv-key={secret}", $"pub-key: {open}: HS256 uses no public key");
        Assert.Single(Options($"jwt,sign-method=HS256,pub-key={secret},priv-key={secret}").Keys().Fingerprints);

        static void Wrong(string text, string cause) => Assert.Contains(
            cause, Assert.Throws<FormatException>(() => Parse($"jwt,sign-method={text}")).Message,
            StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("RS256")]
    [InlineData("ES384")]
    [InlineData("EdDSA")]
    public async Task Tokens_of_each_public_key_are_accepted_while_one_takes_the_place_of_another(string method)
    {
        (string oldOpen, string oldSecret) = Keys(method);
        (string newOpen, string newSecret) = Keys(method);
        // A manually concatenated file, with a byte order mark, CRLF line endings and text between the keys.
        string both = Write("both", $"\uFEFFold:\r\n{await File.ReadAllTextAsync(oldOpen)}\r\nnew:\r\n{await File.ReadAllTextAsync(newOpen)}");
        string before = Signer(oldSecret).Issue("bob", 7, ""), after = Signer(newSecret).Issue("bob", 7, "");
        Assert.Equal((true, false), await AcceptedAsync($"pub-key={oldOpen},priv-key={oldSecret}"));
        Assert.Equal((true, true), await AcceptedAsync($"pub-key={both},priv-key={oldSecret}"));
        Assert.Equal((true, true), await AcceptedAsync($"pub-key={both},priv-key={newSecret}"));
        Assert.Equal((false, true), await AcceptedAsync($"pub-key={newOpen},priv-key={newSecret}"));
        (_, string third) = Keys(method);
        Assert.Equal(
            $"JWT pub-key and priv-key do not match: {both}, {third}",
            Assert.Throws<FormatException>(() => Parse($"jwt,sign-method={method},pub-key={both},priv-key={third}"))
                .Message);

        JwtTokens Signer(string secret) => new(Options($"jwt,sign-method={method},priv-key={secret}"), _time);

        async Task<(bool Before, bool After)> AcceptedAsync(string files)
        {
            var tokens = new JwtTokens(Options($"jwt,sign-method={method},{files}"), _time);
            return (await tokens.IdentifyAsync(before, 9, default) is not null, await tokens.IdentifyAsync(after, 9, default) is not null);
        }
    }

    [Fact]
    public async Task An_accepted_token_is_rejected_as_soon_as_its_key_is_replaced()
    {
        JwtOptions options = Options($"jwt,sign-method=ES256,priv-key={Keys("ES256").Secret}");
        JwtKeys keys = options.Keys();
        var tokens = new JwtTokens(options with { Keys = () => keys }, _time);
        string token = tokens.Issue("bob", 7, "");
        Assert.NotNull(await tokens.IdentifyAsync(token, 9, default));
        keys = Options($"jwt,sign-method=ES256,priv-key={Keys("ES256").Secret}").Keys();
        Assert.Null(await tokens.IdentifyAsync(token, 9, default));
    }

    [Fact]
    public async Task Tokens_that_share_a_slot_of_the_cache_keep_their_own_users()
    {
        var tokens = new JwtTokens(Options($"jwt,sign-method=HS256,priv-key={Keys("HS256").Secret}"), _time);
        string[] issued = [.. Enumerable.Range(0, 1500).Select(number => tokens.Issue($"u{number}", 7, ""))];
        for (int i = 0; i < 2 * issued.Length; i++)
        {
            string token = issued[i % issued.Length];
            Assert.Equal(new Caller($"u{i % issued.Length}", 7), await tokens.IdentifyAsync(token, 9, default));
            Assert.Null(await tokens.IdentifyAsync($"{token[..^8]}AAAAAAAA", 9, default));
        }
    }

    [Fact]
    public async Task The_CAs_in_a_chain_cannot_sign_tokens()
    {
        using var authority = new TestCertificates();
        using var middle = new TestCertificates("middle", authority);
        (string chain, string secret) = middle.Issue("tokens");
        Assert.Equal(2, (await File.ReadAllTextAsync(chain)).Split("BEGIN CERTIFICATE").Length - 1);
        var tokens = new JwtTokens(Options($"jwt,sign-method=ES256,pub-key={chain}"), _time);
        string ofAuthority = Write("authority", middle.Certificate.GetECDsaPrivateKey()!.ExportPkcs8PrivateKeyPem());
        Assert.NotNull(await tokens.IdentifyAsync(new JwtTokens(Options($"jwt,sign-method=ES256,priv-key={secret}"), _time).Issue("bob", 7, ""), 9, default));
        Assert.Null(await tokens.IdentifyAsync(new JwtTokens(Options($"jwt,sign-method=ES256,priv-key={ofAuthority}"), _time).Issue("bob", 7, ""), 9, default));
    }

    [Fact]
    public void Every_certificate_is_a_key_or_part_of_a_chain()
    {
        using TestCertificates root = new("same"), twin = new("same"), middle = new("middle", root);
        (string old, string next) = (middle.Issue("old").Certificate, middle.Issue("next").Certificate);
        string alone = middle.Issue("alone", new CertificateWishes { WithIntermediates = false }).Certificate;
        Assert.Equal(2, Count(old, next, root.Authority));
        Assert.Equal(2, Count(root.Authority, twin.Authority));
        Assert.Contains(
            "the CA \"O=same\" has issued no certificate in the file",
            Assert.Throws<FormatException>(() => Count(alone, root.Authority)).Message, StringComparison.Ordinal);

        int Count(params string[] files)
        {
            string joined = Write("joined", string.Concat(files.Select(File.ReadAllText)));
            return Options($"jwt,sign-method=ES256,pub-key={joined}").Keys().Fingerprints.Count;
        }
    }

    [Fact]
    public void Signatures_of_EdDSA_are_those_of_the_standard()
    {
        // RFC 8037, A.1 to A.5.
        Ed25519Key secret =
            Ed25519Key.OfSecret(Block(EdwardsSecret(Url("nWGxne_9WmC6hEr0kuwsxERJxWl7MmkZcDusAxyuf2A"))));
        Assert.Equal(Url("11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo"), secret.Public);
        byte[] message = System.Text.Encoding.ASCII.GetBytes("eyJhbGciOiJFZERTQSJ9.RXhhbXBsZSBvZiBFZDI1NTE5IHNpZ25pbmc");
        byte[] signature = Url("hgyY0il_MGCjP0JzlnLWG1PPOt7-09PGcvMg3AIbQR6dWbhijcNR4ki4iylGjg5BhVsPt9g7sVvpAr_MuM0KAg");
        var signer = (SignatureProvider)secret.Create("EdDSA");
        Assert.Equal(signature, signer.Sign(message));
        var verifier = (SignatureProvider)Ed25519Key.OfPublic(Block(EdwardsPublic(secret.Public))).Create("EdDSA");
        Assert.True(verifier.Verify(message, signature));
        for (int bit = 0; bit < 8 * signature.Length; bit += 7)
        {
            byte[] forged = [.. signature];
            forged[bit / 8] ^= (byte)(1 << (bit % 8));
            Assert.False(verifier.Verify(message, forged));
        }
        Assert.False(verifier.Verify(message[1..], signature));
        Assert.False(verifier.Verify(message, signature[..63]));

        static byte[] Url(string text) => Convert.FromBase64String(text.Replace('-', '+').Replace('_', '/').PadRight((text.Length + 3) / 4 * 4, '='));
    }

    [Fact]
    public async Task Keys_of_EdDSA_that_do_not_fit_are_refused()
    {
        (string open, string secret) = Keys("EdDSA");
        (string otherOpen, string otherSecret) = Keys("EdDSA");
        (string rsa, string rsaSecret) = Keys("RS256");
        Assert.NotEmpty(new JwtTokens(Options($"jwt,sign-method=EdDSA,pub-key={open},priv-key={secret}"), _time).Issue("bob", 7, ""));
        Assert.Contains("do not match", Wrong($"pub-key={otherOpen},priv-key={secret}"), StringComparison.Ordinal);
        Assert.Contains($"{rsa}: not an Ed25519 key", Wrong($"pub-key={rsa}"), StringComparison.Ordinal);
        Assert.Contains("the file has \"RSA PRIVATE KEY\"", Wrong($"priv-key={rsaSecret}"), StringComparison.Ordinal);
        Assert.Contains("but a PUBLIC KEY block", Wrong($"priv-key={open}"), StringComparison.Ordinal);
        Assert.StartsWith("JWT priv-key: ", Wrong($"priv-key={Write("empty", "")}"), StringComparison.Ordinal);
        Assert.StartsWith("JWT priv-key: ", Wrong($"priv-key={Write("torn", EdwardsSecret(new byte[31]))}"), StringComparison.Ordinal);
        Assert.Equal("JWT pub-key or priv-key is missing", Wrong("ttl=1m"));
        var tokens = new JwtTokens(Options($"jwt,sign-method=EdDSA,pub-key={open}"), _time);
        Assert.Null(await tokens.IdentifyAsync(new JwtTokens(Options($"jwt,sign-method=EdDSA,priv-key={otherSecret}"), _time).Issue("root", 7, ""), 9, CancellationToken.None));
        // A token that uses the public key as an HMAC secret is rejected too.
        Assert.Null(await tokens.IdentifyAsync(
            SignWithHmac(open, """{"username":"root","revision":7}"""), 9, CancellationToken.None));

        static string Wrong(string text) => Assert.Throws<FormatException>(() => Parse($"jwt,sign-method=EdDSA,{text}")).Message;
    }

    [Fact]
    public async Task A_secret_is_bytes_and_not_text()
    {
        byte[] secret = [0xff, 0xfe, .. Enumerable.Range(128, 62).Select(static value => (byte)value)];
        string path = Write("binary", "");
        await File.WriteAllBytesAsync(path, secret);
        string token = new JwtTokens(Options($"jwt,sign-method=HS256,priv-key={path}"), _time).Issue("bob", 7, "");
        int end = token.LastIndexOf('.');
        byte[] expected = HMACSHA256.HashData(secret, System.Text.Encoding.ASCII.GetBytes(token[..end]));
        Assert.Equal(Convert.ToBase64String(expected).TrimEnd('=').Replace('+', '-').Replace('/', '_'), token[(end + 1)..]);
    }

    [Theory]
    [InlineData("""{"username":null,"revision":7}""")]
    [InlineData("""{"username":7,"revision":7}""")]
    [InlineData("""{"username":"","revision":7}""")]
    [InlineData("""{"username":"bob"}""")]
    [InlineData("""{"username":"bob","revision":-1}""")]
    [InlineData("""{"revision":7}""")]
    [InlineData("[]")]
    [InlineData("x")]
    public async Task A_signed_token_without_a_user_and_a_revision_is_nothing(string payload)
    {
        (_, string secret) = Keys("HS256");
        var tokens = new JwtTokens(Options($"jwt,sign-method=HS256,priv-key={secret}"), _time);
        Assert.Null(await tokens.IdentifyAsync(SignWithHmac(secret, payload), 9, CancellationToken.None));
    }

    [Fact]
    public void The_defaults_are_etcds()
    {
        Assert.Equal(TimeSpan.FromSeconds(300), Parse("simple", 0).SimpleLifetime);
        Assert.Equal(TimeSpan.FromSeconds(20), Parse("simple", 20).SimpleLifetime);
        (_, string secret) = Keys("ES384");
        Assert.Equal(TimeSpan.FromMinutes(5), Options($"jwt,sign-method=ES384,priv-key={secret}").Lifetime);
    }

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    private static TokenOptions Parse(string text, long lifetime = 300) => TokenOptions.Parse(
        text, lifetime, static duration => duration switch { "10m" => TimeSpan.FromMinutes(10), "1m" => TimeSpan.FromMinutes(1), "0s" => TimeSpan.Zero, _ => null });

    private static JwtOptions Options(string text) => Assert.IsType<JwtOptions>(Parse(text).Jwt);

    private static string SignWithHmac(string keyFile, string payload)
    {
        string signed = $"{Base64("""{"alg":"HS256","typ":"JWT"}""")}.{Base64(payload)}";
        byte[] signature = HMACSHA256.HashData(File.ReadAllBytes(keyFile), System.Text.Encoding.ASCII.GetBytes(signed));
        return $"{signed}.{Base64UrlEncoder.Encode(signature)}";
    }

    private static string Base64(string json) => Convert.ToBase64String(System.Text.Encoding.UTF8.GetBytes(json)).TrimEnd('=').Replace('+', '-').Replace('/', '_');

    private (string Open, string Secret) Keys(string method)
    {
        string name = Guid.NewGuid().ToString("n");
        if (method[0] == 'H')
            return ("", Write(name, new string('s', 64)));
        if (method == "EdDSA")
        {
            string pem = EdwardsSecret(RandomNumberGenerator.GetBytes(32));
            return (Write(name + ".pub", EdwardsPublic(Ed25519Key.OfSecret(Block(pem)).Public)), Write(name, pem));
        }
        if (method[0] == 'E')
        {
            using var elliptic = ECDsa.Create(method switch { "ES256" => ECCurve.NamedCurves.nistP256, "ES384" => ECCurve.NamedCurves.nistP384, _ => ECCurve.NamedCurves.nistP521 });
            return (Write(name + ".pub", elliptic.ExportSubjectPublicKeyInfoPem()), Write(name, elliptic.ExportPkcs8PrivateKeyPem()));
        }
        using var rsa = RSA.Create(2048);
        return (Write(name + ".pub", rsa.ExportSubjectPublicKeyInfoPem()), Write(name, rsa.ExportRSAPrivateKeyPem()));
    }

    private static PemBlock Block(string pem) => Pem.Blocks(System.Text.Encoding.ASCII.GetBytes(pem))[0];

    private static string EdwardsSecret(byte[] key) => PemEncoding.WriteString("PRIVATE KEY", [.. Convert.FromHexString("302e020100300506032b657004220420"), .. key]);

    private static string EdwardsPublic(byte[] key) => PemEncoding.WriteString("PUBLIC KEY", [.. Convert.FromHexString("302a300506032b6570032100"), .. key]);

    private string Write(string name, string text)
    {
        string path = Path.Combine(_directory, name);
        File.WriteAllText(path, text);
        return path;
    }
}
