using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Startup;

/// <summary>Tests that a member does not run without the policy that its flags name.</summary>
public sealed class PolicyStartupTests
{
    [Fact]
    public async Task An_invalid_policy_file_fails_startup_and_config_check()
    {
        using var directory = new TempDirectory();
        string path = directory.At("policy.yml");
        await File.WriteAllTextAsync(path, "default:\n  watchs: 1\n");
        string expected = $"{path}: line 2: unknown key";
        await using ServerProcess server = ServerProcess.Create(
            ServerTarget.EtcdNet, ServerPlace.OnLoopback("m"), null, "--etcdnet-policy-file", path);

        CommandResult check = await Command.RunAsync(server.Target.Binary, ["config", "check", .. server.Arguments]);
        Assert.Equal(1, check.ExitCode);
        Assert.Contains(expected, check.Output + check.Error, StringComparison.Ordinal);

        server.Launch();
        Assert.Equal(1, await server.WaitForExitAsync());
        Assert.Contains(expected, server.Log, StringComparison.Ordinal);
    }
}
