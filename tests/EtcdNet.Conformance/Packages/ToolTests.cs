using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Packages;

/// <summary>The .NET tool, installed from a folder.</summary>
public sealed class ToolTests : IDisposable
{
    private readonly TempDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task It_installs_from_a_folder_and_runs_without_being_installed()
    {
        ServerTarget.RequireNative();
        string package = await PackageScript.MakeAsync("tool");
        File.Copy(package, _directory.At(Path.GetFileName(package)));
        await DotnetAsync("tool", "install", "EtcdNet.Daemon", "--source", _directory.Path, "--tool-path", _directory.At("tools"));
        int[] ports = FreePorts.Take(2);
        Dictionary<string, string> environment = InstalledServer.Environment(ports[0], ports[1], _directory.At("data"));
        await new InstalledServer(() => Command.Start(_directory.At("tools/etcdnet"), [], environment), InstalledServer.EtcdCtl(ports[0])).KeepsDataAsync();

        Assert.Contains("EtcdNet Version: ", await DotnetAsync("dnx", "EtcdNet.Daemon", "--source", _directory.Path, "--yes", "version"), StringComparison.Ordinal);
    }

    /// <summary>With a cache of its own, so that no earlier package of this version is used.</summary>
    private async Task<string> DotnetAsync(params string[] arguments)
    {
        var environment = new Dictionary<string, string> { ["NUGET_PACKAGES"] = _directory.At("cache"), ["DOTNET_CLI_TELEMETRY_OPTOUT"] = "1", ["DOTNET_NOLOGO"] = "1" };
        CommandResult result = await Command.RunAsync(
            "dotnet", arguments, environment: environment, limit: Deadline.BuildLimit);
        Assert.True(result.ExitCode == 0, result.Error + result.Output);
        return result.Output;
    }
}
