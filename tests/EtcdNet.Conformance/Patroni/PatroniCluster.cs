using System.Runtime.CompilerServices;
using System.Runtime.Versioning;
using System.Text.Json;
using EtcdNet.Testing.Certificates;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Patroni;

/// <summary>
/// Two PostgreSQL servers that Patroni coordinates through etcd. Test rows are numbered from 1.
/// </summary>
[SupportedOSPlatform("linux")]
internal sealed class PatroniCluster : IAsyncDisposable
{
    private static readonly TimeSpan _limit = TimeSpan.FromSeconds(60);
    private readonly TempDirectory _directory;
    private readonly PatroniMember[] _members;
    private int _rows;

    /// <summary>Configures both members.</summary>
    /// <param name="etcd">The address of etcd.</param>
    /// <param name="password">The password of their etcd user, or null for no authentication.</param>
    /// <param name="authority">The CA for their client certificates, or null for no TLS.</param>
    /// <param name="v2">Whether to use the v2 API. The address is then a comma-separated list.</param>
    public PatroniCluster(string etcd, string? password, TestCertificates? authority, bool v2 = false)
    {
        Require.Program("/usr/bin/patroni");
        Require.Probe("needs PostgreSQL", "ls /usr/lib/postgresql/*/bin/postgres");
        ClientLibraries.Python("etcd");
        _directory = new TempDirectory();
        // The postgres user must be able to traverse this directory, which is private by default.
        File.SetUnixFileMode(_directory.Path, File.GetUnixFileMode(_directory.Path) | UnixFileMode.OtherExecute);
        string[] names = ["anna", "bert"];
        _members = [.. names.Select(name => new PatroniMember(name, _directory.Path, etcd, password, authority, v2))];
    }

    /// <summary>Starts both members and waits until one is the leader and the other a synchronous standby.</summary>
    public async Task<(PatroniMember Leader, PatroniMember Standby)> StartAsync()
    {
        foreach (var member in _members)
            await member.StartAsync();
        PatroniMember? leader = null;
        await UntilAsync(async () => (leader = await LeaderAsync()) is not null);
        var standby = Other(leader!);
        await UntilAsync(() => standby.IsAsync("/sync"));
        await leader!.SqlAsync("CREATE TABLE rows (number int PRIMARY KEY)");
        return (leader, standby);
    }

    /// <summary>Returns the member other than <paramref name="member"/>.</summary>
    public PatroniMember Other(PatroniMember member) => _members.Single(m => m != member);

    /// <summary>Inserts the next row and waits for the commit.</summary>
    public async Task WriteAsync(PatroniMember leader)
    {
        await leader.SqlAsync($"INSERT INTO rows VALUES ({_rows + 1})");
        _rows++;
    }

    /// <summary>Asserts that a member has exactly the acknowledged rows.</summary>
    public async Task CheckAsync(PatroniMember member) =>
        Assert.Equal(Enumerable.Range(1, _rows).Select(n => $"{n}"), await member.SqlAsync("SELECT number FROM rows ORDER BY number"));

    /// <summary>Runs a patronictl command that must succeed, with a member's configuration.</summary>
    public static async Task<string> ControlAsync(PatroniMember member, params string[] arguments)
    {
        // patronictl uses Click, which does not run without a UTF-8 locale.
        var environment = new Dictionary<string, string> { ["LC_ALL"] = "C.UTF-8" };
        var result = await Command.RunAsync("/usr/bin/patronictl", ["-c", member.Settings, .. arguments], environment: environment);
        Assert.True(result.ExitCode == 0, $"patronictl {string.Join(' ', arguments)}: {result.Output}{result.Error}");
        return result.Output;
    }

    /// <summary>Returns the role and state of each member from <c>patronictl list</c>, sorted by name.</summary>
    public static async Task<string> ListAsync(PatroniMember asked)
    {
        var list = JsonElement.Parse(await ControlAsync(asked, "list", "-f", "json"));
        return string.Join(", ", list.EnumerateArray().Select(m => $"{m.GetProperty("Member")} {m.GetProperty("Role")} {m.GetProperty("State")}").Order());
    }

    /// <summary>Waits for a condition. On timeout, the error includes both members' logs.</summary>
    public async Task UntilAsync(Func<Task<bool>> condition, [CallerArgumentExpression(nameof(condition))] string awaited = "")
    {
        try
        {
            await Deadline.UntilAsync(condition, _limit, awaited);
        }
        catch (TimeoutException e)
        {
            throw new TimeoutException(string.Join('\n', [e.Message, .. _members.Select(m => $"{m.Name}:\n{m.LogTail()}")]), e);
        }
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        foreach (var member in _members)
            await member.DisposeAsync();
        _directory.Dispose();
    }

    private async Task<PatroniMember?> LeaderAsync()
    {
        foreach (var member in _members)
        {
            if (await member.LeadsAsync())
                return member;
        }

        return null;
    }
}
