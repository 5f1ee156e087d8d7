using System.Text;
using EtcdNet.Configuration;
using EtcdNet.Operations.Joining;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Host.Tests.Configuration;

public sealed class JoinFlagTests : IDisposable
{
    private const string Join = "--etcdnet-join=http://localhost:2380", Token = "0123456789abcdef";

    private readonly TempDirectory _directory = new();

    public JoinFlagTests() => File.WriteAllText(_directory.At("token"), Token);

    private string TokenFlag => $"--etcdnet-join-token-file={_directory.At("token")}";

    public void Dispose() => _directory.Dispose();

    [Fact]
    public void The_token_is_the_same_in_any_encoding()
    {
        foreach (Encoding encoding in (Encoding[])[new UTF8Encoding(false), Encoding.UTF8, Encoding.Unicode])
        {
            File.WriteAllText(_directory.At("token"), Token + "\r\n", encoding);
            Assert.Equal(Token, JoinReader.ReadToken(Starter.Run(Join, TokenFlag).Options.Join!));
        }
        File.WriteAllText(_directory.At("token"), Token[1..] + "\n");
        Assert.Contains("at least 16 characters", Starter.Run(Join, TokenFlag).Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(Join, "receives all data")]
    [InlineData(
        "--etcdnet-join=https://localhost:2380 --peer-auto-tls --listen-peer-urls=https://localhost:2380 "
        + "--initial-advertise-peer-urls=https://localhost:2380", "receives all data")]
    [InlineData(Join + " --etcdnet-join-token-file=missing", "invalid value for --etcdnet-join-token-file")]
    [InlineData(Join + " --etcdnet-join-recovery=restore", "use restore:ID")]
    [InlineData("--etcdnet-join-recovery=restore:1", "requires --etcdnet-join")]
    public void Unsafe_settings_are_rejected(string flags, string reason)
    {
        Starter run = Starter.Run(flags.Split(' '));
        Assert.Null(run.Result.Options);
        Assert.Contains(reason, run.Error, StringComparison.Ordinal);
    }

    [Fact]
    public void Promotion_is_on_unless_it_is_turned_off()
    {
        Assert.Equal(TimeSpan.FromSeconds(5), Starter.Run(Join, TokenFlag).Options.AutoRecovery?.PromoteAfter);
        Assert.Null(Starter.Run(Join, TokenFlag, "--etcdnet-auto-promote=false").Options.AutoRecovery);
    }

    [Fact]
    public void A_recovery_choice_has_at_most_one_source_and_one_discarded_history()
    {
        string[] invalid = ["restore", "restore:", "restore:0", "restore:1@0", "restore:1@-1", "discard:1@1", "x:1"];
        for (int seed = 0; seed < 2000; seed++)
        {
            var random = new Random(seed);
            (ulong id, long revision) = ((ulong)random.NextInt64(1, long.MaxValue), random.NextInt64(1, long.MaxValue));
            string[] forms =
            [
                $"restore:{id:x16}", $"Restore:{id:X}@{revision}", @"snapshot:C:\a@b", $"discard:{~id:x}",
                invalid[random.Next(invalid.Length)],
            ];
            int[] used = random.GetItems([0, 1, 2, 3, 4], random.Next(4));

            RecoveryChoice? choice = RecoveryChoice.Parse(used.Select(form => forms[form]));

            Assert.Null(RecoveryChoice.Parse([forms[0], $"discard:{id:x}"]));
            Assert.Equal(used.Contains(4) || used.Count(form => form < 3) > 1 || used.Count(3) > 1, choice is null);
            if (choice is null)
                continue;
            Assert.Equal(used.Any(form => form < 2) ? id : 0, choice.Restore);
            Assert.Equal(used.Contains(1) ? revision : 0, choice.Revision);
            Assert.Equal(used.Contains(2) ? @"C:\a@b" : null, choice.Snapshot);
            Assert.Equal(used.Contains(3) ? ~id : 0, choice.Discard);
        }
    }
}
