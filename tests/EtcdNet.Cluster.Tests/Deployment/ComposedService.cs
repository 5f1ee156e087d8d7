using EtcdNet.Testing.Processes;
using YamlDotNet.RepresentationModel;

namespace EtcdNet.Cluster.Tests.Deployment;

/// <summary>
/// Runs a member of a compose file without a container: the image's program with the file's environment, in a network
/// namespace, with test directories as volumes. Not thread-safe.
/// </summary>
/// <param name="file">The compose file.</param>
/// <param name="place">The namespace and the service name.</param>
/// <param name="data">The directory that replaces /var/lib/etcd.</param>
/// <param name="tls">The directory that replaces /tls.</param>
internal sealed class ComposedService(string file, ServerPlace place, string data, string tls) : IAsyncDisposable
{
    private const string Program = "etcdnet";
    private static readonly TimeSpan _limit = TimeSpan.FromSeconds(60);

    private readonly Dictionary<string, string> _environment = [];
    private string[] _check = [];
    private Command? _program;

    /// <summary>Starts or restarts the service with the given variables, like <c>docker compose up -d</c>.</summary>
    public async Task UpAsync(IReadOnlyDictionary<string, string> variables)
    {
        Require.Program("etcdctl");
        await DisposeAsync();
        YamlNode service = DockerFolder.Compose(file, variables).Under("services", place.Name);
        _environment.Clear();
        foreach (var (name, value) in DockerFolder.ImageEnvironment())
            _environment[name] = Here(value);
        foreach (var (name, value) in ((YamlMappingNode)service.Under("environment")).Merged())
            _environment[name] = Here(value.ToString());
        _check = [.. ((YamlSequenceNode)service.Under("healthcheck", "test")).Skip(1).Select(word => Here(word.ToString()))];
        _program = Start(Program);
    }

    /// <summary>Waits for the health check to pass, like <c>--wait</c>.</summary>
    public async Task UntilHealthyAsync()
    {
        string said = "";
        try
        {
            await Deadline.UntilAsync(IsHealthyAsync, _limit);
        }
        catch (TimeoutException)
        {
            _program!.Kill();
            throw new TimeoutException($"{place.Name} did not become healthy: {said}{(await _program.FinishAsync(_limit)).Error}");
        }

        async Task<bool> IsHealthyAsync()
        {
            CommandResult result = await ExecAsync(_check);
            said = result.Error;
            return result.ExitCode == 0;
        }
    }

    /// <summary>Runs a command in the service's environment, like <c>docker compose exec</c>.</summary>
    public async Task<CommandResult> ExecAsync(params string[] command)
    {
        await using Command run = Start(command);
        return await run.FinishAsync(_limit);
    }

    /// <summary>Stops the service and returns its log, like <c>docker compose stop</c> and <c>logs</c>.</summary>
    public async Task<string> StopAsync()
    {
        await Command.RunAsync("kill", [$"{_program!.Id}"]);
        return (await _program.FinishAsync(_limit)).Error;
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        if (_program is not null)
            await _program.DisposeAsync();
        _program = null;
    }

    /// <summary>Maps container paths to host paths.</summary>
    private string Here(string text) => text.Replace("/var/lib/etcd", data, StringComparison.Ordinal).Replace("/tls/", tls + "/", StringComparison.Ordinal);

    private Command Start(params string[] command)
    {
        string[] line = [.. place.Launcher, command[0] == Program ? ServerTarget.EtcdNet.Binary : command[0], .. command[1..]];
        return Command.Start(line[0], line[1..], _environment);
    }
}
