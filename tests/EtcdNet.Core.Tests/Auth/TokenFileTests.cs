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
        Assert.True(Open().Save(tokens));
    }

    public void Dispose() => _directory.Dispose();

    [Fact]
    public void A_saved_file_is_loaded() => Assert.Equal(7ul, Open().Load()?.Index);

    [Theory]
    [InlineData("")]
    [InlineData("member")]
    [InlineData("member/store")]
    public void It_is_ignored_if_other_users_can_replace_it(string directory)
    {
        File.SetUnixFileMode(_directory.At(directory), Private | UnixFileMode.OtherWrite);
        Assert.Null(Open().Load());
    }

    private TokenFile Open() => TokenFile.Open(_directory.Path, "m", default);
}
