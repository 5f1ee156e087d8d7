using EtcdNet.Client;

namespace EtcdNet.Host.Tests.Client;

/// <summary>Tests the options and the value types of the client package, without connecting.</summary>
public sealed class PackageOptionsTests
{
    [Theory]
    [InlineData("", "http://127.0.0.1:2379")]
    [InlineData("ENDPOINTS=b:1,https://a:2/", "https://b:1 https://a:2")]
    [InlineData("ENDPOINTS=http://b:1,https://a:2", "http://b:1 https://a:2")]
    [InlineData("ENDPOINTS=a:1 CACERT=ca.crt", "https://a:1")]
    [InlineData("ENDPOINTS=a:1 CERT=a.crt KEY=a.key", "https://a:1")]
    [InlineData("ENDPOINTS=a:1,unix:/s INSECURE_TRANSPORT=false", "https://a:1 unixs:/s")]
    [InlineData("ENDPOINTS=a:1 INSECURE_TRANSPORT=misspelled INSECURE_SKIP_TLS_VERIFY=false", "https://a:1")]
    public void The_variables_select_the_endpoints_and_their_scheme(string variables, string endpoints) =>
        Assert.Equal(endpoints, string.Join(' ', Read(variables).ToSettings().Endpoints));

    [Theory]
    [InlineData("USER=a:b:c", "a", "b:c")]
    [InlineData("USER=a:b PASSWORD=c", "a:b", "c")]
    public void The_user_can_include_the_password(string variables, string user, string password) =>
        Assert.Equal((user, password), Read(variables).ToSettings().Login);

    [Theory]
    [InlineData("DISCOVERY_SRV=etcd.invalid", "ETCDCTL_DISCOVERY_SRV")]
    [InlineData("INSECURE_SKIP_TLS_VERIFY=true", "ETCDCTL_INSECURE_SKIP_TLS_VERIFY")]
    [InlineData("USER=root", "User and Password")]
    [InlineData("PASSWORD=secret", "User and Password")]
    [InlineData("KEY=a.key", "CertificateFile and KeyFile")]
    [InlineData("ENDPOINTS=http://a:1 CACERT=ca.crt", "would not use the TLS files")]
    [InlineData("ENDPOINTS=http://root:secret@a:1", "must not contain a user")]
    [InlineData("ENDPOINTS=,", "lists no members")]
    [InlineData("CACERT=missing.crt", "TrustedCaFile missing.crt")]
    [InlineData("CERT=missing.crt KEY=missing.key", "CertificateFile missing.crt")]
    public void A_setting_that_cannot_be_honored_is_an_error(string variables, string message)
    {
        string error = Assert.ThrowsAny<SystemException>(() => new EtcdClient(Read(variables))).Message;
        Assert.Contains(message, error, StringComparison.Ordinal);
        Assert.DoesNotContain("secret", error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("", "00", "00")]
    [InlineData("61", "61", "62")]
    [InlineData("61FFFF", "61FFFF", "62")]
    [InlineData("FF", "FF", "00")]
    public void A_prefix_selects_a_range(string prefix, string key, string end)
    {
        var range = ((Bytes)Convert.FromHexString(prefix)).PrefixRange();
        Assert.Equal((key, end), (Convert.ToHexString(range.Key.Span), Convert.ToHexString(range.End.Span)));
    }

    [Fact]
    public void Bytes_are_immutable_values_in_the_order_of_keys()
    {
        byte[] array = [0xC3, 0xA9];
        Bytes copied = array;
        array[0] = 0;
        Assert.Contains("é", new HashSet<Bytes> { copied });
        Assert.True(default(Bytes) == "" && copied > "z" && (Bytes)"Z" < "a");
    }

    private static EtcdClientOptions Read(string variables) => EtcdClientOptions.From(variables
        .Split(' ', StringSplitOptions.RemoveEmptyEntries).Select(static pair => pair.Split('=', 2))
        .ToDictionary(static pair => "ETCDCTL_" + pair[0], static pair => pair[1]).GetValueOrDefault);
}
