using System.Runtime.Versioning;
using EtcdNet.Core.Auth;
using EtcdNet.StateMachine.Auth;
using EtcdNet.Testing;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Core.Tests.Auth;

/// <summary>Tests simple tokens, which are stored by the members.</summary>
public sealed class SimpleTokensTests : IDisposable
{
    private readonly ManualTimeProvider _time = new();
    private readonly FakeConsensus _consensus = new();
    private readonly SimpleTokens _tokens;
    private ulong _applied = 10;

    public SimpleTokensTests() => _tokens = new SimpleTokens(TimeSpan.FromSeconds(300), _consensus, () => _applied, replayedUpTo: 3, _time);

    public void Dispose() => _tokens.Dispose();

    [Fact]
    public async Task A_token_lives_from_its_last_use()
    {
        _tokens.OnAuthenticated(7, "bob", "t.7");
        for (int i = 0; i < 3; i++)
        {
            _time.Advance(TimeSpan.FromSeconds(299));
            Assert.Equal(new Caller("bob", 5), await IdentifyAsync("t.7"));
        }
        _time.Advance(TimeSpan.FromSeconds(301));
        Assert.Null(await IdentifyAsync("t.7"));
        Assert.Equal(0, _tokens.Count);
    }

    [Fact]
    public async Task Forgotten_tokens_are_swept_away()
    {
        _tokens.OnAuthenticated(7, "bob", "t.7");
        _time.Advance(TimeSpan.FromSeconds(301));
        _tokens.OnAuthenticated(8, "bob", "t.8");
        Assert.Equal(1, _tokens.Count);
        Assert.NotNull(await IdentifyAsync("t.8"));
    }

    [Fact]
    public void Without_memory_the_user_with_the_most_tokens_loses_its_least_recently_used()
    {
        int drops = 0;
        using var tokens = new SimpleTokens(TimeSpan.FromDays(1), _consensus, () => _applied, replayedUpTo: 0, _time)
        {
            BytesMax = static () => 20_000,
            Dropped = () => drops++,
        };
        tokens.OnAuthenticated(1, "idle", "idle.1");
        tokens.OnAuthenticated(2, "bob", "used.2");
        for (ulong index = 3; index < 1000; index++)
        {
            _time.Advance(TimeSpan.FromSeconds(1));
            tokens.OnAuthenticated(index, "bob", $"t.{index}");
            Assert.NotNull(tokens.FindKnown($"t.{index}", 1));
            Assert.NotNull(tokens.FindKnown("used.2", 1));
        }

        Assert.InRange(tokens.Count, 15, 25);
        Assert.InRange(drops, 1, 500);
        Assert.NotNull(tokens.FindKnown("idle.1", 1));
        Assert.Null(tokens.FindKnown("t.3", 1));
    }

    [Fact]
    public void A_few_large_tokens_do_not_displace_many_small_ones()
    {
        using var tokens = new SimpleTokens(TimeSpan.FromDays(1), _consensus, () => _applied, replayedUpTo: 0, _time)
        {
            BytesMax = static () => 200_000,
        };
        for (ulong index = 1; index < 100; index++)
            tokens.OnAuthenticated(index, index <= 50 ? "bob" : new string('x', 1000), $"t.{index}");

        Assert.InRange(tokens.Count, 51, 60);
        Assert.All(Enumerable.Range(1, 50), index => Assert.NotNull(tokens.FindKnown($"t.{index}", 1)));
    }

    [Fact]
    public async Task Tokens_end_with_the_password_and_with_authentication()
    {
        _tokens.OnAuthenticated(7, "bob", "t.7");
        _tokens.OnAuthenticated(8, "eve", "t.8");
        _tokens.OnUserInvalidated("bob");
        Assert.Null(await IdentifyAsync("t.7"));
        Assert.NotNull(await IdentifyAsync("t.8"));
        _tokens.OnAllInvalidated();
        Assert.Null(await IdentifyAsync("t.8"));
    }

    [Fact]
    public async Task What_is_applied_again_after_a_start_makes_no_token()
    {
        _tokens.OnAuthenticated(3, "bob", "t.3");
        Assert.Null(await IdentifyAsync("t.3"));
    }

    [Fact]
    public async Task A_token_of_an_entry_that_this_member_lacks_is_waited_for_once()
    {
        _consensus.OnWait = () =>
        {
            _tokens.OnAuthenticated(11, "bob", "t.10");
            _applied = 11;
            return ValueTask.CompletedTask;
        };
        Assert.Equal(new Caller("bob", 5), await IdentifyAsync("t.10"));
        _consensus.OnWait = null;
        Assert.Null(await IdentifyAsync("t.99"));
        Assert.Equal(2, _consensus.Waits);
    }

    [Fact]
    [SupportedOSPlatform("linux")]
    public async Task Tokens_outlive_a_restart_unless_they_had_ended()
    {
        using var directory = new TempDirectory();
        string path = directory.At("tokens");
        DateTimeOffset lastSign = _time.GetUtcNow();
        using (SimpleTokens before = After(checkpoint: 0, replayed: 0))
        {
            before.OnAuthenticated(5, "bob", "old.4");
            _time.Advance(TimeSpan.FromSeconds(200));
            before.OnAuthenticated(6, "bob", "t.5");
            before.OnAuthenticated(7, "eve", "t.6");
            before.OnAuthenticated(8, "eve", "gone.7");
            before.OnUserInvalidated("eve");
            before.OnAuthenticated(9, "eve", "t.8");
            _applied = 9;
        }
        Assert.Equal(UnixFileMode.UserRead | UnixFileMode.UserWrite, File.GetUnixFileMode(path));
        lastSign = _time.GetUtcNow();
        _time.Advance(TimeSpan.FromSeconds(101));

        // The checkpoint covers all token entries.
        using (SimpleTokens after = After(checkpoint: 9, replayed: 9))
            Assert.Equal("t.5 t.8", await AliveAsync(after));

        // The checkpoint covers no token entry. Replay recreates the tokens and adds one that is newer than the file.
        using (SimpleTokens after = After(checkpoint: 5, replayed: 12))
        {
            after.OnAuthenticated(6, "bob", "t.5");
            after.OnAuthenticated(7, "eve", "t.6");
            after.OnAuthenticated(8, "eve", "gone.7");
            after.OnUserInvalidated("eve");
            after.OnAuthenticated(9, "eve", "t.8");
            after.OnAuthenticated(12, "eve", "t.11");
            Assert.Equal("t.11 t.5 t.8", await AliveAsync(after));
            after.OnUserInvalidated("bob");
            Assert.Equal("t.11 t.8", await AliveAsync(after));
        }

        // The checkpoint is newer than the file and the users have changed, so the tokens cannot be trusted.
        using (SimpleTokens after = After(checkpoint: 20, replayed: 20, revision: 2))
            Assert.Equal("", await AliveAsync(after));
        using (SimpleTokens after = After(checkpoint: 20, replayed: 20))
            Assert.Equal("t.5 t.8", await AliveAsync(after));
        _time.Advance(TimeSpan.FromSeconds(200));
        using (SimpleTokens after = After(checkpoint: 9, replayed: 12))
        {
            after.OnAuthenticated(12, "eve", "t.11");
            Assert.Equal("", await AliveAsync(after));
        }
        using (SimpleTokens after = After(checkpoint: 9, replayed: 9, member: "another"))
            Assert.Equal("", await AliveAsync(after));

        SimpleTokens After(ulong checkpoint, ulong replayed, ulong revision = 1, string member = "me")
        {
            // A simulated restart must not change the file for the next one.
            var tokens = new SimpleTokens(TimeSpan.FromSeconds(300), _consensus, () => replayed == 0 ? _applied : 0, replayed, _time);
            tokens.Remember(new TokenPersistence(new TokenFile(path, member, lastSign), checkpoint, () => revision));
            return tokens;
        }

        static async Task<string> AliveAsync(SimpleTokens tokens)
        {
            var alive = new List<string>();
            foreach (string token in (string[])["gone.7", "old.4", "t.11", "t.5", "t.6", "t.8"])
            {
                if (await tokens.IdentifyAsync(token, 1, CancellationToken.None) is not null)
                    alive.Add(token);
            }
            return string.Join(' ', alive);
        }
    }

    [Theory]
    [InlineData("")]
    [InlineData("t")]
    [InlineData("t.")]
    [InlineData("t.x")]
    [InlineData("t.-1")]
    [InlineData("t.9.9")]
    [InlineData("t.5")] // of the past, and unknown
    [InlineData("t.99999999999999999999999")]
    public async Task Garbage_is_no_token_and_costs_nobody_else_anything(string token)
    {
        Assert.Null(await IdentifyAsync(token));
        Assert.Equal(0, _consensus.Waits);
    }

    [Fact]
    public void Prefixes_are_sixteen_letters_and_different() =>
        Assert.All(Enumerable.Range(0, 1000).Select(_ => _tokens.NewPrefix()).Distinct().ToArray() is { Length: 1000 } all ? all : [""],
            static prefix => Assert.Matches("^[a-zA-Z]{16}$", prefix));

    private ValueTask<Caller?> IdentifyAsync(string token) => _tokens.IdentifyAsync(token, revision: 5, CancellationToken.None);
}
