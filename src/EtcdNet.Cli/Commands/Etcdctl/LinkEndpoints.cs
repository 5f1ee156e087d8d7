using EtcdNet.Cli.Commands.Admin;
using EtcdNet.Client;
using EtcdNet.Protocol.Etcdserverpb;

namespace EtcdNet.Cli.Commands.Etcdctl;

/// <summary><c>etcdctl endpoint</c> and <c>etcdctl defrag</c>, which call every URL despite failures.</summary>
internal sealed class LinkEndpoints(AdminCall call) : EndpointCommands(call)
{
    public static IReadOnlyList<Command> Commands { get; } = CommandsOf(static call => new LinkEndpoints(call));

    protected override string DescribeHealth(ClientCallException error, bool hasRead) =>
        Describe(error) is var text && hasRead ? "Unable to fetch the alarm list" : text;

    protected override void Print(params string[] titles)
    {
        // etcdctl 3.5 does not know these fields.
        foreach ((_, object? value) in Objects.SelectMany(static fields => fields))
        {
            if (value is StatusResponse status)
                (status.StorageVersion, status.DbSizeQuota, status.DowngradeInfo) = ("", 0, null);
            else if (value is HashKVResponse hash)
                hash.HashRevision = 0;
        }
        Admin.Print(Objects, Admin.Table(titles, Rows));
    }

    protected override async Task OnEachAsync(Func<string, string> action, Func<string, ClusterClient, Task> run)
    {
        // etcdctl logs in first, and has a separate exit code for that.
        if (Admin.Options.LogsIn)
            await Admin.Client.RunAsync(Task.FromResult).ConfigureAwait(false);
        await base.OnEachAsync(action, run).ConfigureAwait(false);
    }

    protected override bool ContinuesAfter(ClientCallException error, string action)
    {
        string text = Describe(error);
        Admin.Call.Terminal.ErrorStream.WriteLine($"Failed to {action} ({text})");
        Failures.Add(Admin.Call.Name == "endpoint hashkv" ? text : "");
        return true;
    }

    protected override IEnumerable<EtcdUrl> Choose(IEnumerable<EtcdUrl> urls, MemberListResponse list) => urls;

    protected override async Task<MemberListResponse> ListMembersAsync()
    {
        try
        {
            return await Admin.Client.ReadAsync(EtcdMethods.MemberList, new() { Linearizable = true })
                .ConfigureAwait(false);
        }
        catch (ClientCallException error)
        {
            throw new IOException(
                (error.IsLogin ? "" : "failed to fetch endpoints from etcd cluster member list: ") + Describe(error));
        }
    }

    private string Describe(ClientCallException error)
    {
        ToolLink.LogCause(Admin.Call.Terminal, error);
        return EtcdctlErrors.TextOf(error);
    }
}
