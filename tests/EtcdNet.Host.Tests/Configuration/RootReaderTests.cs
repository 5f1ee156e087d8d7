using System.Text;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Host.Tests.Configuration;

/// <summary>The variables that set the first user's password.</summary>
public sealed class RootReaderTests : IDisposable
{
    private const string Password = "my 'sécret'#1";

    private readonly TempDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public void A_password_file_overrides_the_variable_in_any_encoding()
    {
        string file = _directory.At("password");
        foreach (Encoding encoding in (Encoding[])[new UTF8Encoding(false), Encoding.UTF8, Encoding.Unicode])
        {
            foreach (string ending in (string[])["", "\n", "\r\n", "\n\n"])
            {
                File.WriteAllText(file, Password + ending, encoding);
                Starter run = Run(new() { ["ETCD_ROOT_PASSWORD_FILE"] = file, ["ETCD_ROOT_PASSWORD"] = "other" });
                Assert.Equal(Password, run.Options.Member.Root?.Password);
                Assert.DoesNotMatch("cret|unrecognized", run.Error);
            }
        }
    }

    [Theory]
    [InlineData(null)]
    [InlineData("\n")]
    [InlineData("root\nsecret")]
    [InlineData(Password)]
    public void An_unusable_password_file_stops_the_start(string? latin1)
    {
        string file = _directory.At("password");
        if (latin1 is not null)
            File.WriteAllText(file, latin1, Encoding.Latin1);
        Starter run = Run(new() { ["ETCD_ROOT_PASSWORD_FILE"] = file });
        Assert.Equal(1, run.Result.ExitCode);
        Assert.Contains("invalid value for ETCD_ROOT_PASSWORD_FILE", run.Error, StringComparison.Ordinal);
        Assert.DoesNotContain("cret", run.Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("ETCD_ROOT_PASSWORD")]
    [InlineData("ETCD_ROOT_USER")]
    public void A_variable_that_has_lost_bytes_stops_the_start(string variable)
    {
        Starter run = Run(new() { ["ETCD_ROOT_PASSWORD"] = Password, [variable] = "s\uFFFDcret" });
        Assert.Equal(1, run.Result.ExitCode);
        Assert.Contains($"invalid value for {variable}: it must be UTF-8", run.Error, StringComparison.Ordinal);
        Assert.DoesNotContain("cret", run.Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("", false)]
    [InlineData("YES", false)]
    [InlineData("\"true\"\r", false)]
    [InlineData("no", true)]
    [InlineData("False", true)]
    public void Required_authentication_needs_a_password_even_on_a_member_with_data(string allowNone, bool isRequired)
    {
        Dictionary<string, string> environment = new() { ["ALLOW_NONE_AUTHENTICATION"] = allowNone };
        Assert.Equal(isRequired ? 1 : 0, Run(environment).Result.ExitCode);
        ContainerImageTests.CreateMember(_directory.At("data"));
        Starter withData = Run(environment);
        Assert.Equal(isRequired ? 1 : 0, withData.Result.ExitCode);
        Assert.Equal(isRequired, withData.Error.Contains("set ETCD_ROOT_PASSWORD or", StringComparison.Ordinal));
        environment["ETCD_ROOT_PASSWORD"] = Password;
        Assert.Equal(!isRequired && allowNone.Length > 0, Run(environment).Options.Member.Root?.IsOptional);
    }

    private Starter Run(Dictionary<string, string> environment) =>
        Starter.RunWith(environment, "--data-dir", _directory.At("data"));
}
