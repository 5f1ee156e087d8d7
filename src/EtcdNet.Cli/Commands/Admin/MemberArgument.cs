using System.Globalization;
using EtcdNet.Cli.Client;
using EtcdNet.Cli.Commands.Etcdctl;
using EtcdNet.Client;
using EtcdNet.Configuration.Flags;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Runtime;

namespace EtcdNet.Cli.Commands.Admin;

/// <summary>The argument that selects a member by its name or ID.</summary>
internal static class MemberArgument
{
    private const string Word = "MEMBER";
    private const string Help = "\nMEMBER is a name or a hexadecimal ID. A member has no name until it has started.";

    /// <summary>Creates a command that receives the ID of the selected member.</summary>
    public static Command Define(string name, string help, Func<AdminCall, ulong, Task> run, params Flag[] own) =>
        AdminCall.Define(name, Word, help + Help,
            async call => await run(call, await FindAsync(call).ConfigureAwait(false)).ConfigureAwait(false), own);

    /// <summary>Returns a command whose help mentions only IDs.</summary>
    public static Command WithoutNames(Command command) =>
        command.Words == Word ? command with { Words = "ID", Help = command.Help[..^Help.Length] } : command;

    /// <summary>Returns the only member with this name or ID. An unknown ID is left for the server to reject.</summary>
    /// <exception cref="IOException">Several members match, or none matches a word that is not an ID.</exception>
    public static ulong Select(string word, IReadOnlyList<Member> members) => Matches(word, members) switch
    {
        [var only] => only.ID,
        [] => Parse(word) ?? throw new IOException(
            $"no member has the name or ID \"{word}\". The members are:{List(members)}"),
        var several => throw new IOException(
            $"\"{word}\" matches several members. Use an ID, with a leading 0 if it is also a name:{List(several)}"),
    };

    private static async Task<ulong> FindAsync(AdminCall call)
    {
        string word = call[0];
        if (!call.Call.Dialect.KnowsMemberNames)
        {
            string cause = EtcdctlErrors.NotANumber(word, "ParseUint");
            return Parse(word) ?? throw new ExitException(ExitException.BadArguments,
                call.Call.Name == "move-leader" ? cause : $"bad member ID arg ({cause}), expecting ID in Hex");
        }
        if (word.Length == 0)
            throw CommandArguments.Wrong($"{Word} is empty; 'etcdnet member list' shows the names and IDs");
        // An ID always means the same member, so it needs no quorum. A name can pass to a replacement.
        if (Parse(word) is { } id && Matches(word, (await ListAsync(false).ConfigureAwait(false)).Members) is [var only]
            && only.ID == id)
            return id;
        MemberListResponse list = await ListAsync(true).ConfigureAwait(false);
        ulong found = Select(word, (Parse(word) is null ? GrpcProxy.RequireMembers(list) : list).Members);
        // The name may be meant for a replacement that has been added, while the old member still has it.
        if (found != Parse(word) && call.Call.Name is "member update" or "member remove"
            && list.Members.Any(static member => member.Name.Length == 0))
        {
            throw new IOException(
                $"\"{word}\" could also mean a member that has not started. Use an ID:{List(list.Members)}");
        }
        return found;

        Task<MemberListResponse> ListAsync(bool isLinearizable) =>
            call.Client.ReadAsync(EtcdMethods.MemberList, new() { Linearizable = isLinearizable });
    }

    private static Member[] Matches(string word, IReadOnlyList<Member> members) =>
        [.. members.Where(member => member.ID == Parse(word) || (word.Length > 0 && member.Name == word))];

    private static ulong? Parse(string word) =>
        ulong.TryParse(word, NumberStyles.HexNumber, CultureInfo.InvariantCulture, out ulong id) && id != 0 ? id : null;

    private static string List(IEnumerable<Member> members) => string.Concat(members.Select(static member =>
        $"\n  {member.ID,16:x}  {(member.Name.Length > 0 ? TerminalText.Escape(member.Name) : "(unstarted)")}  "
        + string.Join(',', member.PeerURLs)));
}
