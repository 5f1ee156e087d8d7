using EtcdNet.Testing.Processes;

namespace EtcdNet.Containers.Tests;

/// <summary>
/// A user's terminal in a fresh copy of the repository. The working directory and exported variables carry over from
/// one script to the next. Disposal removes all containers and volumes.
/// </summary>
internal sealed class Shell : IAsyncDisposable
{
    /// <summary>The flags that give etcdctl enough time on a busy machine, where a login can take seconds.</summary>
    public const string Timeouts = "--dial-timeout=30s --command-timeout=30s";

    private readonly TempDirectory _directory = new();
    private readonly DockerEngine _engine;

    private Shell(DockerEngine engine) => _engine = engine;

    public static async Task<Shell> OpenAsync(DockerEngine engine)
    {
        Array.ForEach(["etcdctl", "curl", "openssl"], static program => Require.Program(program));
        await engine.RequireAsync();
        var shell = new Shell(engine);
        string checkout = Directory.CreateDirectory(shell._directory.At("checkout")).FullName;
        await File.WriteAllTextAsync(shell._directory.At("state"), $"cd '{checkout}'");
        // The variables are for etcdctl.sh. etcdctl itself ignores the second one, so a wrapper passes flags.
        await shell.RunAsync($"""
            export ETCDCTL_DIAL_TIMEOUT=30s ETCDCTL_COMMAND_TIMEOUT=30s
            install -D /dev/stdin ../bin/etcdctl <<END
            #!/bin/sh
            exec env -u ETCDCTL_DIAL_TIMEOUT -u ETCDCTL_COMMAND_TIMEOUT '$(command -v etcdctl)' {Timeouts} "\$@"
            END
            PATH=$(realpath ../bin):$PATH
            tar -C '{DockerEngine.Repository}' --exclude docker/.env --exclude docker/tls --exclude 'docker/*.db' \
                --exclude docker/secrets -c Directory.Build.props .editorconfig docker protos src | tar -x
            """);
        return shell;
    }

    /// <summary>Runs a script, which ends at its first failing command.</summary>
    public Task<CommandResult> TryAsync(string script) => _engine.RunAsync(
        "bash", "-e", "-o", "pipefail", "-c",
        $"source \"$0\"\n{script}\n(export -p; printf 'cd %q' \"$PWD\") > \"$0\"", _directory.At("state"));

    /// <summary>Runs a script that must succeed, and returns its trimmed output.</summary>
    public async Task<string> RunAsync(string script)
    {
        CommandResult result = await TryAsync(script);
        if (result.ExitCode != 0)
            await FailAsync(script, result);
        return result.Output.Trim();
    }

    /// <summary>Runs a script that must fail with the given text in its error output.</summary>
    public async Task AssertRejectedAsync(string script, string error)
    {
        CommandResult result = await TryAsync(script);
        if (result.ExitCode == 0 || !result.Error.Contains(error, StringComparison.Ordinal))
            await FailAsync($"{script}\nshould have failed with: {error}", result);
    }

    /// <summary>Repeats a script until it succeeds, and returns its trimmed output.</summary>
    public async Task<string> UntilAsync(string script)
    {
        // Each attempt starts several processes, so this polls less often than Deadline does.
        using var timer = new PeriodicTimer(TimeSpan.FromMilliseconds(500));
        using var limit = new CancellationTokenSource(TimeSpan.FromMinutes(4));
        while (true)
        {
            CommandResult result = await TryAsync(script);
            if (result.ExitCode == 0)
                return result.Output.Trim();
            if (limit.IsCancellationRequested)
                await FailAsync(script, result);
            await timer.WaitForNextTickAsync();
        }
    }

    public async ValueTask DisposeAsync()
    {
        await RunAsync("docker ps -aq | xargs -r docker rm -f; docker volume prune -af; docker network prune -f");
        _directory.Dispose();
    }

    private async Task FailAsync(string script, CommandResult result)
    {
        CommandResult logs = await TryAsync(
            "for name in $(docker ps -a --format '{{.Names}}'); do echo $name; docker logs -n 8 $name 2>&1; done");
        // The summary of tests/run shows only the start of a message.
        string output = result.Output + result.Error;
        string[] lines = output.Split('\n', StringSplitOptions.RemoveEmptyEntries);
        string end = string.Join('\n', lines.TakeLast(3));
        Assert.Fail($"exit code {result.ExitCode} after:\n{end}\nScript:\n{script}\nOutput:\n{output}\n{logs.Output}");
    }
}
