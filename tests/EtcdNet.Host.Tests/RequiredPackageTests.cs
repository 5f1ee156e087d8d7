using System.CodeDom.Compiler;
using System.Reflection;
using System.Text.RegularExpressions;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Host.Tests;

/// <summary>
/// Checks that the packages that the project is required to use do their work, and are not only referenced. Without
/// precompiled code, the runtime compiles a method at its first call, and lists it in the process's perf map.
/// </summary>
public sealed class RequiredPackageTests : IDisposable
{
    private static readonly TimeSpan s_limit = TimeSpan.FromMinutes(3);
    private static readonly string s_program = Path.Combine(AppContext.BaseDirectory, "etcdnet");

    // For each package, a method that runs only when the package handles a request, a record or a log event.
    private static readonly (string Package, string Method)[] s_work =
    [
        ("Grpc.AspNetCore", @"\[Grpc\.AspNetCore\.Server\] \S+::HandleCallAsync\("),
        ("Google.Protobuf", @"\[Google\.Protobuf\] \S+\.WriteContext::WriteMessage\("),
        ("Grpc.Tools", @"\[EtcdNet\.Protocol\] \S+\.PutResponse::\S+\.InternalWriteTo\("),
        ("Microsoft.FASTER.Core", @"\[FASTER\.core\] \S+::Upsert\("),
        ("Serilog", @"\[Serilog\] Serilog\.Core\.Logger::Write\("),
        ("prometheus-net.AspNetCore", @"\[Prometheus\.AspNetCore\] Prometheus\.MetricServerMiddleware::Invoke\("),
    ];

    private readonly TempDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task A_default_member_calls_each_package()
    {
        string[] urls = [.. FreePorts.Take(2).Select(static port => $"http://127.0.0.1:{port}")];
        await using Command member = StartTraced(
            $"--data-dir={_directory.At("data")}", $"--listen-client-urls={urls[0]}",
            $"--advertise-client-urls={urls[0]}", $"--listen-peer-urls={urls[1]}",
            $"--initial-advertise-peer-urls={urls[1]}", $"--initial-cluster=default={urls[1]}");
        string[] put = ["put", "a", "b", "--endpoints", urls[0]];
        await Deadline.UntilAsync(
            async () => member.HasExited || (await Command.RunAsync(s_program, put, limit: s_limit)).ExitCode == 0,
            s_limit);
        using var http = new HttpClient();
        string metrics = await http.GetStringAsync($"{urls[0]}/metrics");
        Assert.Contains("\netcd_mvcc_put_total ", metrics, StringComparison.Ordinal);
        await Command.RunAsync("kill", [$"{member.Id}"]);
        Assert.Empty(await UncalledAsync(member));
    }

    /// <summary>The same executable has the same references, so this shows that a reference is not enough.</summary>
    [Fact]
    public async Task A_process_that_serves_nothing_calls_none()
    {
        await using Command version = StartTraced("version");
        Assert.Equal(s_work.Select(static each => each.Package), await UncalledAsync(version));
    }

    [Fact]
    public void The_messages_come_from_the_compiler_of_Grpc_Tools()
    {
        MethodInfo method = typeof(PutResponse).GetMethod(nameof(PutResponse.CalculateSize))!;
        Assert.Equal("protoc", method.GetCustomAttribute<GeneratedCodeAttribute>()?.Tool);
        // The build generates them, so the sources have no copy.
        string project = Path.Combine(ServerTarget.Artifacts(), "..", "src", "EtcdNet.Protocol");
        Assert.DoesNotContain(
            Directory.EnumerateFiles(project, "*.cs", SearchOption.AllDirectories),
            static path => File.ReadAllText(path).Contains("GeneratedCode(\"protoc\"", StringComparison.Ordinal));
    }

    private Command StartTraced(params string[] arguments)
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "needs Linux");
        return Command.Start(s_program, arguments, new Dictionary<string, string>
        {
            ["DOTNET_ReadyToRun"] = "0",
            ["DOTNET_PerfMapEnabled"] = "3",
            ["DOTNET_PerfMapJitDumpPath"] = _directory.Path,
            // The default server depends on the heap limit, which must not follow the machine's.
            ["DOTNET_GCHeapHardLimit"] = "80000000",
        });
    }

    /// <summary>Waits for a process to exit, and returns the packages that did no work in it.</summary>
    private async Task<string[]> UncalledAsync(Command process)
    {
        CommandResult result = await process.FinishAsync(s_limit);
        Assert.True(result.ExitCode == 0, result.Error);
        string methods = await File.ReadAllTextAsync(_directory.At($"perf-{process.Id}.map"));
        Assert.Contains("[etcdnet] Program", methods, StringComparison.Ordinal);
        return [.. s_work.Where(each => !Regex.IsMatch(methods, each.Method)).Select(static each => each.Package)];
    }
}
