using System.Diagnostics;
using System.Runtime.InteropServices;
using System.Text.Json.Nodes;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Windows.Tests;

/// <summary>Runs the programs of EtcdNet.Windows.App in a temporary Wine prefix with its own wineserver.</summary>
public sealed class Wine : IAsyncLifetime
{
    private const string Loader = "/usr/lib/wine/wine64";
    private const string Server = "/usr/lib/wine/wineserver64";

    private static readonly DirectoryInfo s_output = new(AppContext.BaseDirectory);
    private static readonly string s_builds = s_output.Parent!.Parent!.FullName;
    private static readonly string s_programs = Path.Combine(s_builds, "EtcdNet.Windows.App", "win-x64");

    private readonly TempDirectory _prefix = new();
    private RunningProgram? _server;

    /// <summary>The name of a Linux path inside Wine.</summary>
    public static string PathOf(string path) => "Z:" + path.Replace('/', '\\');

    public async ValueTask InitializeAsync()
    {
        Assert.SkipUnless(RuntimeInformation.OSArchitecture == Architecture.X64, "needs an x64 processor");
        Require.Program(Loader);
        WriteDaemonSettings();
        // The server stays in the foreground, and outlives its clients by at most a minute if the test host is killed.
        _server = Launch(Server, ["--foreground", "--persistent=60"]);
        await using RunningProgram boot = Launch(Loader, ["wineboot", "--init"]);
        await boot.SucceedAsync();
        // A new prefix claims to be Windows 7, which .NET 11 does not support.
        await using RunningProgram configure = Launch(Loader, ["winecfg", "-v", "win10"]);
        await configure.SucceedAsync();
    }

    public async ValueTask DisposeAsync()
    {
        if (_server is null)
            return;
        // This ends only the server and the programs of this prefix.
        await using (RunningProgram stop = Launch(Server, ["--kill"]))
            await stop.ExitCodeAsync();
        await _server.DisposeAsync();
        _prefix.Dispose();
    }

    /// <summary>Starts a program of the win-x64 build.</summary>
    internal RunningProgram Start(string program, params IEnumerable<string> arguments) =>
        Launch(Loader, [Path.Combine(s_programs, program), .. arguments]);

    /// <summary>Runs a command of etcdnet.exe, which must succeed.</summary>
    internal async Task CommandAsync(params string[] arguments)
    {
        await using RunningProgram command = Start("etcdnet.exe", arguments);
        await command.SucceedAsync();
    }

    /// <summary>Combines the daemon's runtime settings with the frameworks of the self-contained build.</summary>
    private static void WriteDaemonSettings()
    {
        const string Name = "etcdnet.runtimeconfig.json";
        JsonNode daemon = Read(Path.Combine(s_builds, "EtcdNet.Host", s_output.Name, Name));
        JsonNode result = Read(Path.Combine(s_programs, "EtcdNet.Windows.App.runtimeconfig.json"));
        result["runtimeOptions"]!["configProperties"] = daemon["runtimeOptions"]!["configProperties"]!.DeepClone();
        File.WriteAllText(Path.Combine(s_programs, Name), result.ToJsonString());

        static JsonNode Read(string path) => JsonNode.Parse(File.ReadAllText(path))!;
    }

    private RunningProgram Launch(string program, IEnumerable<string> arguments)
    {
        var start = new ProcessStartInfo(program, arguments) { WorkingDirectory = _prefix.Path };
        // Inherited DOTNET_* variables would name Linux paths, and ETCD_* variables would configure the daemon.
        start.Environment.Clear();
        start.Environment["HOME"] = _prefix.Path;
        start.Environment["LANG"] = "C.UTF-8";
        start.Environment["WINEPREFIX"] = _prefix.Path;
        start.Environment["WINESERVER"] = Server;
        start.Environment["WINEDEBUG"] = "-all";
        // With W^X, the runtime crashes under Wine 8 when it frees a dynamic method.
        start.Environment["DOTNET_EnableWriteXorExecute"] = "0";
        // Creating a prefix must not download Mono or Gecko. Later, Wine needs its mscoree to load IL-only assemblies.
        start.Environment["WINEDLLOVERRIDES"] =
            "mshtml,winemenubuilder.exe,winedbg.exe=" + (arguments.First() == "wineboot" ? ";mscoree=" : "");
        return new RunningProgram(start);
    }
}
