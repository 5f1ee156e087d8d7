using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.EtcdCtl;

/// <summary>
/// Runs etcdctl sessions against a real etcd and the server under test. Each command must have the same exit code and
/// output on both. <see cref="SessionLine"/> describes the format of the files in Sessions.
/// </summary>
public sealed class SessionTests
{
    private static readonly string _folder = Path.Combine(AppContext.BaseDirectory, "EtcdCtl", "Sessions");

    /// <summary>Every combination of session file and etcdctl version.</summary>
    public static TheoryData<string, bool> Sessions
    {
        get
        {
            var data = new TheoryData<string, bool>();
            foreach (var file in Directory.GetFiles(_folder, "*.txt").Order())
            {
                data.Add(Path.GetFileName(file), false);
                data.Add(Path.GetFileName(file), true);
            }

            return data;
        }
    }

    /// <summary>The lines of all session files.</summary>
    internal static IEnumerable<SessionLine> AllLines => Directory.GetFiles(_folder, "*.txt").SelectMany(SessionLine.ReadAll);

    [Theory]
    [MemberData(nameof(Sessions))]
    public async Task Every_command_prints_what_it_prints_with_etcd(string file, bool isNewer)
    {
        string program = isNewer ? EtcdCtlPrograms.Newer : EtcdCtlPrograms.Debian;
        var session = SessionLine.ReadAll(Path.Combine(_folder, file)).Where(l => !l.OnlyNewer || isNewer).ToList();
        Assert.NotEmpty(session);
        await using var etcd = await ServerProcess.StartAsync(ServerTarget.Oracle, null, "--bcrypt-cost=4");
        await using var server = await ServerProcess.StartAsync(null, null, "--bcrypt-cost=4");
        using var http = new HttpClient();
        SessionSide there = new(etcd, program, http), here = new(server, program, http);
        await there.BeginAsync();
        await here.BeginAsync();
        var wrong = new List<string>();
        foreach (var line in session)
        {
            var results = await Task.WhenAll(there.RunAsync(line), here.RunAsync(line));
            var (expected, actual) = (results[0], results[1]);
            if ((expected.ExitCode != 0) != line.Fails)
                wrong.Add($"{line}\n--- {etcd.Target.Name} {expected.ExitCode}: the file is wrong\n{expected.Printed}");
            if (actual != expected)
                wrong.Add($"{line}\n--- {etcd.Target.Name} {expected.ExitCode}\n{expected.Printed}--- {server.Target.Name} {actual.ExitCode}\n{actual.Printed}");
            if (line.Expected is { } recorded && recorded != actual.Printed)
                wrong.Add($"{line}\n--- recorded\n{recorded}--- {server.Target.Name}\n{actual.Printed}");
        }

        Assert.True(wrong.Count == 0, $"{wrong.Count} answers of {file} differ:\n{string.Join('\n', wrong)}");
    }
}
