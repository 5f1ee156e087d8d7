using EtcdNet.Testing.Processes;

namespace EtcdNet.Containers.Tests;

/// <summary>
/// The engine that the tests share, one test at a time: a private one with stand-in images, or the one that
/// <c>ETCDNET_DOCKER_HOST</c> names.
/// </summary>
public sealed class DockerEngine : IAsyncLifetime
{
    private readonly string _directory = Directory.CreateTempSubdirectory("etcdnet-engine-").FullName;
    private readonly string _host = Environment.GetEnvironmentVariable("ETCDNET_DOCKER_HOST") ?? "";
    private Command? _engine;
    private Task? _starting;

    internal static string Repository { get; } = Path.GetDirectoryName(ServerTarget.Artifacts())!;

    internal static string Project { get; } = Path.Combine(Repository, "tests", "EtcdNet.Containers.Tests");

    internal bool IsPrivate => _host.Length == 0;

    private static string Script => Path.Combine(Project, "engine");

    public ValueTask InitializeAsync() => ValueTask.CompletedTask;

    public async ValueTask DisposeAsync()
    {
        if (_engine is not null)
        {
            _engine.Input.Close();
            await _engine.FinishAsync(Deadline.BuildLimit);
            await _engine.DisposeAsync();
        }
        Directory.Delete(_directory, recursive: true);
    }

    /// <summary>Starts the engine on first use, or skips the test if that is not possible.</summary>
    internal Task RequireAsync() => _starting ??= _host.Length > 0 ? VerifyDisposableAsync() : StartAsync();

    /// <summary>Runs a command that reaches the engine and its published ports, and inherits no settings.</summary>
    internal Task<CommandResult> RunAsync(params string[] command)
    {
        string[] launcher = IsPrivate
            ? [Script, "run", _directory]
            : ["env", "-i", $"DOCKER_HOST={_host}", Inherit("PATH"), Inherit("HOME"), Inherit("DOCKER_CONFIG")];
        return Command.RunAsync(launcher[0], [.. launcher[1..], .. command], limit: Deadline.BuildLimit);

        static string Inherit(string name) => $"{name}={Environment.GetEnvironmentVariable(name)}";
    }

    private async Task StartAsync()
    {
        CommandResult check = await Command.RunAsync(Script, ["check"]);
        Assert.SkipWhen(check.ExitCode != 0, $"a private Docker engine needs {check.Error.Trim()}");
        ServerTarget.RequireNative();
        string etcd = Path.GetDirectoryName(ServerTarget.Oracle.Tool("etcdutl"))!;
        _engine = Command.Start(Script, ["serve", _directory]);
        Assert.Equal("ready", await _engine.ReadLineAsync(Deadline.BuildLimit));
        CommandResult images = await RunAsync(Path.Combine(Project, "stand-ins"), ServerTarget.EtcdNet.Binary, etcd);
        Assert.True(images.ExitCode == 0, images.Error);
    }

    /// <summary>The tests delete all containers and volumes, and write to localhost:2379.</summary>
    private async Task VerifyDisposableAsync()
    {
        Assert.StartsWith("unix://", _host, StringComparison.Ordinal);
        CommandResult contents = await RunAsync("sh", "-c", "docker ps -aq && docker volume ls -q");
        Assert.True(contents.ExitCode == 0, contents.Error);
        Assert.True(contents.Output.Length == 0, $"{_host} has containers or volumes, which the tests would delete");
    }
}

/// <summary>The tests that use the engine. They publish the same ports, so they run one after another.</summary>
[CollectionDefinition(nameof(DockerEngine))]
public sealed class UsesDockerEngine : ICollectionFixture<DockerEngine>;
