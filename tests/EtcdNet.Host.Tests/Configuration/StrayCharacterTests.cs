using EtcdNet.Cli.ConfigCheck;
using EtcdNet.Configuration;
using EtcdNet.Configuration.Flags;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Host.Tests.Configuration;

/// <summary>Characters that editors and environment files leave on values. In the forms, ~ is the value.</summary>
public sealed class StrayCharacterTests : IDisposable
{
    private const string Warning = "using a value with stray characters as written";
    private const string Secret = "canary";

    private readonly TempDirectory _directory = new();

    public static TheoryData<string, string> Forms => new()
    {
        { "~\r", "ends with a carriage return (U+000D)" },
        { "~\n~", "contains a line break (U+000A)" },
        { "~ ", "ends with a space (U+0020)" },
        { "~\u00A0", "ends with an invisible character (U+00A0)" },
        { "\t~", "begins with a tab (U+0009)" },
        { "\uFEFF~", "begins with an invisible character (U+FEFF)" },
        { "~\u001B[A", "contains an invisible character (U+001B)" },
        { "\"~\"", "is enclosed in quotes" },
        { "'~'", "is enclosed in quotes" },
        { "“~”", "is enclosed in quotes" },
        { "~ # on /dev/sdb", "ends with a comment" },
        { "~ #fast", "ends with a comment" },
    };

    private string Data => _directory.At("data");

    public void Dispose() => _directory.Dispose();

    [Theory]
    [MemberData(nameof(Forms))]
    public void A_new_member_refuses_them_in_the_names_of_its_files_from_every_source(string form, string found)
    {
        foreach (string name in (string[])["data-dir", "wal-dir", "backup-dir", "name"])
        {
            string text = form.Replace("~", name == "name" ? "n" : Data, StringComparison.Ordinal);
            string variable = FlagTable.ByName[name].EnvironmentName;
            AssertRefused(Starter.Run($"--{name}={text}"), $"--{name} {found}");
            AssertRefused(Starter.RunWith(new() { [variable] = text }), $"{variable} {found}");
            AssertRefused(Starter.RunFile($"{name}: {JsonText.Quote(text)}"), $":1: {name} {found}");
            ConfigurationReport report = ConfigurationReport.Of(
                new FlagValues(), new Dictionary<string, string> { [variable] = text }, withDefaults: false);
            Assert.Contains(report.Findings, finding => finding.IsError && finding.Text.Contains(found));
        }
    }

    [Theory]
    [MemberData(nameof(Forms))]
    public void A_password_is_refused_only_where_it_would_be_set_and_is_never_shown(string form, string found)
    {
        string password = form.Replace("~", Secret, StringComparison.Ordinal);
        Dictionary<string, string> environment = new() { ["ETCD_ROOT_PASSWORD"] = password, ["ETCD_DATA_DIR"] = Data };
        Starter first = Starter.RunWith(environment);
        AssertRefused(first, $"the password in ETCD_ROOT_PASSWORD {found}");
        Starter joining = Starter.RunWith(environment, "--initial-cluster-state=existing");
        Assert.Equal(password, joining.Options.Member.Root?.Password);
        Assert.Contains(Warning, joining.Error, StringComparison.Ordinal);
        Assert.DoesNotContain(Secret, first.Error + joining.Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("~ \r\n", false)]
    [InlineData("\"~\"\n", true)]
    [InlineData("~ #1\r\n", true)]
    public void A_password_file_may_have_quotes_and_a_hash_sign(string form, bool starts)
    {
        string file = _directory.At("password"), text = form.Replace("~", Secret, StringComparison.Ordinal);
        File.WriteAllText(file, text);
        Starter run = Starter.RunWith(new() { ["ETCD_ROOT_PASSWORD_FILE"] = file, ["ETCD_DATA_DIR"] = Data });
        Assert.Equal(starts ? text.TrimEnd() : null, run.Result.Options?.Member.Root?.Password);
        Assert.Contains("the password in ETCD_ROOT_PASSWORD_FILE", run.Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("\r")]
    [InlineData(" ")]
    [InlineData(" # fast disk")]
    public void A_member_keeps_its_directory_and_does_not_start_empty_after_a_correction(string ending)
    {
        ContainerImageTests.CreateMember(Data + ending);
        Starter run = Starter.Run($"--data-dir={Data}{ending}");
        Assert.Equal(Data + ending, run.Options.DataDir);
        Assert.Contains("stored under exactly that name", run.Error, StringComparison.Ordinal);

        AssertRefused(Starter.Run($"--data-dir={Data}"), "move its contents to the data directory");
        Directory.Move(Data + ending, Data);
        Assert.Equal(Data, Starter.Run($"--data-dir={Data}").Options.DataDir);
        AssertRefused(Starter.Run($"--data-dir={Data}{ending}"), "has no member; correct the setting");
    }

    [Fact]
    public void A_member_with_a_similar_directory_does_not_stop_a_new_one()
    {
        foreach (string ending in (string[])["2", " 2", "#2", "2 "])
            ContainerImageTests.CreateMember(Data + ending);
        Assert.Equal(Data, Starter.Run($"--data-dir={Data}").Options.DataDir);
    }

    [Theory]
    [InlineData("initial-cluster-token", "\"token\"")]
    [InlineData("discovery-password", Secret + "\r")]
    [InlineData("cors", "\"a,b\"")]
    [InlineData("data-dir", "a # b/")]
    public void A_value_that_hides_no_data_only_causes_a_warning(string name, string text)
    {
        Starter run = Starter.Run($"--{name}={text}");
        Assert.NotNull(run.Result.Options);
        Assert.Contains($"{Warning}\",\"problem\":\"--{name} ", run.Error, StringComparison.Ordinal);
        Assert.DoesNotContain(Secret, run.Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("data-dir: \"/srv/größe\" # quoted\r\nname: 'a'\r\n")]
    [InlineData("data-dir: \"/mnt/disk #2/Bob's C# data\"")]
    [InlineData("initial-cluster: >\n  default=http://localhost:2380\ncors: |\n  a,\n  b\n")]
    [InlineData("log-rotation-config-json: |\n  {\n  \t\"maxsize\": 1\n  }\n")]
    public void Values_that_are_read_as_intended_cause_no_message(string text)
    {
        Starter run = Starter.RunFile(text);
        Assert.NotNull(run.Result.Options);
        Assert.DoesNotContain("stray", run.Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("ETCD_SNAPSHOT_COUNT", "5")]
    [InlineData("ETCD_INITIAL_CLUSTER_STATE", "new")]
    [InlineData("ETCD_CONFIG_FILE", "etcd.yml")]
    public void The_error_for_an_invalid_value_names_a_control_character(string variable, string text) =>
        AssertRefused(Starter.RunWith(new() { [variable] = text + "\r" }), "the value ends with a carriage return");

    [Fact]
    public void Any_text_is_described_with_printable_characters_unless_it_is_clean()
    {
        var random = new Random(1);
        for (int i = 0; i < 2000; i++)
        {
            string inner = new(random.GetItems<char>("ab/ '\"é-", random.Next(8)));
            Assert.Null(StrayCharacters.Find($"x{inner}x"));
            string text = inner.Insert(random.Next(inner.Length + 1), $"{(char)random.Next(32)}");
            Assert.Matches(@"^[a-z ]+\(U\+00[0-2][0-9A-F]\)\z", StrayCharacters.Find(text));
        }
    }

    private static void AssertRefused(Starter run, string message)
    {
        Assert.Equal(1, run.Result.ExitCode);
        Assert.Contains(message, run.Error, StringComparison.Ordinal);
    }
}
