using System.Runtime.Versioning;
using EtcdNet.Core.Auth;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Core.Tests.Auth;

/// <summary>Tests where the token file is stored and when it is trusted.</summary>
[SupportedOSPlatform("linux")]
public sealed class TokenFileTests : IDisposable
{
    private const UnixFileMode Private = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute;
    private readonly TempDirectory _directory = new();

    public TokenFileTests()
    {
        Directory.CreateDirectory(_directory.At("member"), Private);
        Directory.CreateDirectory(_directory.At("member/store"), Private);
        var tokens = new PersistedTokens(7, 1, default, new Dictionary<string, PersistedToken>());
        Assert.True(new TokenFile(_directory.At(".tokens"), "m", default).Save(tokens));
    }

    public void Dispose() => _directory.Dispose();

    [Fact]
    public void The_file_of_an_older_release_is_adopted()
    {
        Assert.Equal(7ul, Load(isNew: false)?.Index);
        Assert.Equal([_directory.At("member")], Directory.GetFileSystemEntries(_directory.Path));
        Assert.Equal(7ul, Load(isNew: false)?.Index);
    }

    [Fact]
    public void A_new_member_does_not_adopt_it() => Assert.Null(Load(isNew: true) ?? Load(isNew: false));

    [Theory]
    [InlineData("")]
    [InlineData("member")]
    [InlineData("member/store")]
    public void It_is_ignored_if_other_users_can_replace_it(string directory)
    {
        File.SetUnixFileMode(_directory.At(directory), Private | UnixFileMode.OtherWrite);
        Assert.Null(Load(isNew: false));
    }

    private PersistedTokens? Load(bool isNew) => TokenFile.Open(_directory.Path, "m", isNew, default).Load();
}
