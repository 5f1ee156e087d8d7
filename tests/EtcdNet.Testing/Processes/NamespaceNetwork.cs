using System.Globalization;
using System.Text;

namespace EtcdNet.Testing.Processes;

/// <summary>
/// A bridged network with one namespace and address per member. Traffic between members can be blocked, dropped or
/// delayed while clients on the host can still reach all of them. Skips the test without root. Not thread-safe.
/// </summary>
public sealed class NamespaceNetwork : IAsyncDisposable
{
    private const string Subnet = "198.18";
    private static int _made;
    private readonly string _name;
    private readonly string _prefix;
    private readonly int _count;
    private readonly HashSet<(int From, int To, string Match)> _drops = [];

    private NamespaceNetwork(int count, int number)
    {
        _count = count;
        _name = string.Create(CultureInfo.InvariantCulture, $"etn{Environment.ProcessId % 1_000_000}x{number}");
        _prefix = string.Create(CultureInfo.InvariantCulture, $"{Subnet}.{(Environment.ProcessId + (number * 97)) % 250}");
    }

    /// <summary>Creates a network for the given number of members, numbered from 0.</summary>
    public static async Task<NamespaceNetwork> CreateAsync(int count)
    {
        Require.Program("ip");
        Require.Probe(
            "needs permission to create network namespaces",
            "unshare --mount --net sh -c 'ip link add type bridge && ip link add type veth'");
        Require.Probe("needs nftables", "unshare --net nft add table inet probe");
        var network = new NamespaceNetwork(count, Interlocked.Increment(ref _made));
        try
        {
            await network.BuildAsync();
            return network;
        }
        catch
        {
            await network.DisposeAsync();
            throw;
        }
    }

    /// <summary>Returns a member's addresses, using etcd's default ports.</summary>
    public ServerPlace PlaceOf(int member, string name) =>
        new(name, $"{AddressOf(member)}:2379", $"http://{AddressOf(member)}:2380") { Launcher = ["ip", "netns", "exec", SpaceOf(member)] };

    /// <summary>Returns a member's IP address.</summary>
    public string AddressOf(int member) => string.Create(CultureInfo.InvariantCulture, $"{_prefix}.{member + 1}");

    /// <summary>
    /// Returns a launcher that ignores <see cref="Name"/> and therefore needs no mount namespace, which would keep the
    /// disks of other clusters mounted.
    /// </summary>
    public string[] NetworkOnlyLauncher(int member) => ["nsenter", $"--net=/run/netns/{SpaceOf(member)}"];

    /// <summary>Assigns host names that resolve inside the namespaces, as container names do.</summary>
    public void Name(params string[] names) => SetHosts(names.Select((name, member) => $"{AddressOf(member)} {name}"));

    /// <summary>Runs a command in a member's network, and returns its output. It must succeed.</summary>
    public async Task<string> RunAsync(int member, params string[] command)
    {
        CommandResult result = await Command.RunAsync("nsenter", [.. NetworkOnlyLauncher(member)[1..], .. command]);
        return result.ExitCode == 0
            ? result.Output
            : throw new InvalidOperationException($"{string.Join(' ', command)}: {result.Error}");
    }

    /// <summary>Replaces the entries of /etc/hosts, also for running members.</summary>
    public void SetHosts(IEnumerable<string> entries)
    {
        string[] lines = ["127.0.0.1 localhost", .. entries];
        for (var i = 0; i < _count; i++)
        {
            // "ip netns exec" mounts these files over the corresponding files in /etc.
            Directory.CreateDirectory(FilesOf(i));
            File.WriteAllLines(Path.Combine(FilesOf(i), "hosts"), lines);
        }
    }

    /// <summary>Drops all packets in the given directions.</summary>
    public Task CutAsync(params (int From, int To)[] ways) => DropAsync("", ways);

    /// <summary>Drops 10% of the packets that the given members receive from other members.</summary>
    public Task LoseAsync(params int[] members) =>
        LoseAsync(10, [.. members.SelectMany(to => Enumerable.Range(0, _count).Select(from => (from, to)))]);

    /// <summary>Drops a share of the packets in the given directions.</summary>
    public Task LoseAsync(int percent, (int From, int To)[] ways) =>
        DropAsync($"numgen random mod 100 < {percent}", ways);

    /// <summary>Drops packets above a size without notice, as a link with a wrong MTU does.</summary>
    public Task DropLargeAsync(int bytes, (int From, int To)[] ways) => DropAsync($"meta length > {bytes}", ways);

    /// <summary>
    /// Delays a member's packets by 40 ± 20 ms with netem. Without netem, limits its link to 1 Mbit/s so that a queue
    /// builds up. Returns the name of the qdisc used.
    /// </summary>
    public async Task<string> SlowAsync(int member)
    {
        string[] add = ["netns", "exec", SpaceOf(member), "tc", "qdisc", "replace", "dev", "eth0", "root"];
        var netem = await Command.RunAsync("ip", [.. add, "netem", "delay", "40ms", "20ms"]);
        if (netem.ExitCode == 0)
            return "netem";
        await IpAsync([.. add, "tbf", "rate", "1mbit", "burst", "8k", "latency", "200ms"]);
        return "tbf";
    }

    /// <summary>Undoes <see cref="SlowAsync"/>.</summary>
    public Task UnslowAsync(int member) => IpAsync("netns", "exec", SpaceOf(member), "tc", "qdisc", "del", "dev", "eth0", "root");

    /// <summary>
    /// Sets a member's link up or down. While it is down, neither members nor clients can reach the member.
    /// </summary>
    public Task PlugAsync(int member, bool isIn) => IpAsync("-n", SpaceOf(member), "link", "set", "eth0", isIn ? "up" : "down");

    /// <summary>
    /// Drops the packets that a member sends to clients, so that it executes requests whose responses are lost. This
    /// lasts until the next partition, packet loss or <see cref="HealAsync"/>.
    /// </summary>
    public Task MuteAsync(int member) => RunAsync(
        member, "nft", "add table inet mute; add chain inet mute sent { type filter hook output priority 0; }; "
        + $"add rule inet mute sent ip daddr {_prefix}.254 drop");

    /// <summary>Removes all partitions and packet loss.</summary>
    public Task HealAsync()
    {
        _drops.Clear();
        return ApplyAsync();
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        for (var i = 0; i < _count; i++)
        {
            await Command.RunAsync("ip", ["netns", "del", SpaceOf(i)]);
            if (Directory.Exists(FilesOf(i)))
                Directory.Delete(FilesOf(i), recursive: true);
        }

        await Command.RunAsync("ip", ["link", "del", _name]);
    }

    private Task DropAsync(string match, IEnumerable<(int From, int To)> ways)
    {
        _drops.UnionWith(ways.Where(static way => way.From != way.To).Select(way => (way.From, way.To, match)));
        return ApplyAsync();
    }

    private string SpaceOf(int member) => string.Create(CultureInfo.InvariantCulture, $"{_name}-{member}");

    private string FilesOf(int member) => $"/etc/netns/{SpaceOf(member)}";

    private async Task BuildAsync()
    {
        await IpAsync("link", "add", _name, "type", "bridge");
        await IpAsync("addr", "add", $"{_prefix}.254/24", "dev", _name);
        await IpAsync("link", "set", _name, "up");
        for (var i = 0; i < _count; i++)
        {
            var outer = string.Create(CultureInfo.InvariantCulture, $"{_name}v{i}");
            await IpAsync("netns", "add", SpaceOf(i));
            await IpAsync("link", "add", outer, "type", "veth", "peer", "name", "eth0", "netns", SpaceOf(i));
            await IpAsync("link", "set", outer, "master", _name, "up");
            await IpAsync("-n", SpaceOf(i), "addr", "add", $"{AddressOf(i)}/24", "dev", "eth0");
            await IpAsync("-n", SpaceOf(i), "link", "set", "lo", "up");
            await IpAsync("-n", SpaceOf(i), "link", "set", "eth0", "up");
        }
    }

    private async Task ApplyAsync()
    {
        for (var to = 0; to < _count; to++)
        {
            var rules = new StringBuilder("flush ruleset\ntable inet faults {\n chain incoming {\n  type filter hook input priority 0; policy accept;\n");
            foreach (var drop in _drops.Where(drop => drop.To == to))
                rules.Append(CultureInfo.InvariantCulture, $"  ip saddr {AddressOf(drop.From)} {drop.Match} drop\n");

            var result = await Command.RunAsync("ip", ["netns", "exec", SpaceOf(to), "nft", "-f", "-"], rules.Append(" }\n}\n").ToString());
            if (result.ExitCode != 0)
                throw new InvalidOperationException($"nft in {SpaceOf(to)}: {result.Error}");
        }
    }

    private static async Task IpAsync(params string[] arguments)
    {
        var result = await Command.RunAsync("ip", arguments);
        if (result.ExitCode != 0)
            throw new InvalidOperationException($"ip {string.Join(' ', arguments)}: {result.Error}");
    }
}
