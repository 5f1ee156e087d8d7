using System.Text.Json;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.EtcdCtl;

/// <summary>Runs an etcdctl against one server.</summary>
internal sealed class EtcdCtlTool(ServerProcess server, string program)
{
    /// <summary>The path of the etcdctl executable.</summary>
    public string Program => program;

    /// <summary>Runs a command that must succeed and returns its standard output.</summary>
    public async Task<string> RunAsync(params string[] arguments) => await RunWithInputAsync(null, arguments);

    /// <summary>
    /// Runs a command that must succeed with the given standard input, and returns its standard output.
    /// </summary>
    public async Task<string> RunWithInputAsync(string? input, params string[] arguments)
    {
        var result = await TryAsync(input, arguments);
        Assert.True(result.ExitCode == 0, $"etcdctl {string.Join(' ', arguments)} exited with {result.ExitCode}: {result.Error}{result.Output}");
        return result.Output;
    }

    /// <summary>Runs a command that must succeed with -w json.</summary>
    public async Task<JsonElement> RunJsonAsync(params string[] arguments) =>
        JsonElement.Parse(await RunAsync([.. arguments, "-w", "json"]));

    /// <summary>Runs a command that must fail and returns its standard error.</summary>
    public async Task<string> RunFailingAsync(params string[] arguments)
    {
        var result = await TryAsync(null, arguments);
        Assert.True(result.ExitCode != 0, $"etcdctl {string.Join(' ', arguments)} succeeded: {result.Output}");
        return result.Error;
    }

    /// <summary>Runs a command that may fail.</summary>
    /// <param name="input">The standard input, or null for none.</param>
    /// <param name="arguments">The command and its arguments.</param>
    /// <param name="limit">The timeout. The default is 30 seconds.</param>
    public Task<CommandResult> TryAsync(string? input, IEnumerable<string> arguments, TimeSpan? limit = null) =>
        Command.RunAsync(program, Complete(arguments), input, EtcdCtlPrograms.Environment, limit);

    /// <summary>
    /// Retries a command through transient errors until it succeeds, and returns its standard output.
    /// </summary>
    /// <exception cref="TimeoutException">
    /// The command did not succeed within <paramref name="limit"/>. The message lists the errors.
    /// </exception>
    public async Task<string> RunUntilSuccessAsync(TimeSpan limit, params string[] arguments)
    {
        var output = "";
        var refusals = new HashSet<string>(StringComparer.Ordinal);
        try
        {
            await Deadline.UntilAsync(TrySucceedAsync, limit, string.Join(' ', arguments));
        }
        catch (TimeoutException late)
        {
            throw new TimeoutException($"{late.Message}; it was refused with: {string.Join("; ", refusals)}", late);
        }
        return output;

        async Task<bool> TrySucceedAsync()
        {
            var result = await TryAsync(null, arguments);
            output = result.Output;
            if (result.ExitCode != 0)
                refusals.Add(result.Error.Trim());
            return result.ExitCode == 0;
        }
    }

    /// <summary>Starts a command that runs until it is stopped.</summary>
    public Command Start(params string[] arguments) => Command.Start(program, Complete(arguments), EtcdCtlPrograms.Environment);

    private IEnumerable<string> Complete(IEnumerable<string> arguments) => ["--endpoints", server.Endpoint, .. arguments];
}
