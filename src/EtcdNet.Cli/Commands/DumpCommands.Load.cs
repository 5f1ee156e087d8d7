using EtcdNet.Cli.Undo;
using EtcdNet.Configuration.Flags;
using Google.Protobuf;

namespace EtcdNet.Cli.Commands;

/// <summary><c>etcdnet load</c>.</summary>
internal static partial class DumpCommands
{
    public static Command Load { get; } = BulkCall.Define("load", "[FILE]", """
        Writes the keys from the output of dump or of etcdctl get -w json.
        Without FILE, it reads standard input. It checks the whole input before the first write, deletes nothing without
        --prune, and can be repeated. A large load is not atomic. Without --leases, it leaves out keys with leases and
        then fails.
        """, LoadAsync,
    [
        Command.Switch("overwrite", "Allow changes to existing keys."),
        Command.Flag("prefix", FlagKind.Text, "", "Write the keys with this prefix in place of the input's."),
        Command.Flag("from-prefix", FlagKind.Text, "",
            "The input's prefix, for --prefix and --prune. By default, the one that the dump names."),
        Command.Switch("prune", "Also delete the keys with the prefix that the input lacks, unless they have leases."),
        Command.Switch("yes", "Do not ask for the confirmation that --prune needs."),
        KeyArguments.AllKeys,
        Command.Switch("empty-values", "Accept output of etcdctl in which all values are empty."),
        Command.Switch("skip-encoding-check", "Accept input whose text was garbled by a wrong code page."),
        .. BulkCall.WriteFlags,
    ]);

    private static async Task LoadAsync(BulkCall call)
    {
        using WritePlan plan = call.CreatePlan();
        using var keys = new DumpKeys();
        await ReadInputAsync(call, keys).ConfigureAwait(false);
        (ByteString from, ByteString to) = PrefixesOf(call, keys);
        long? revision = null;
        call.Progress.Begin("comparing the keys");
        if (call.Flags.Bool("prune"))
        {
            revision = (await call.Cluster.HeaderAsync(to).ConfigureAwait(false)).Revision;
            IAsyncEnumerable<KeyChange> changes = KeyChange.BetweenAsync(
                call.Cluster.ScanAsync(to, revision.Value), KeyScan.Of(keys.Read(from, to)));
            long leased = 0;
            await foreach (KeyChange change in changes.ConfigureAwait(false))
            {
                // No file has the locks and registrations of running programs, and they expire by themselves.
                if (change is { After: null, Before.Lease: not 0 })
                    call.NoteKey("Not pruned because of its lease", change.Key, ++leased);
                else
                    await plan.AddAsync(change).ConfigureAwait(false);
            }
        }
        else
        {
            // This needs permission only for the keys themselves.
            await call.Cluster.CompareAsync(keys.Read(from, to), plan.AddAsync).ConfigureAwait(false);
        }
        if (call.Show(plan))
        {
            if (plan.Counts.Changed > 0 && !call.Flags.Bool("overwrite"))
                throw new IOException("the plan changes existing keys, which needs --overwrite. Nothing was changed");
            if (revision is not null)
                call.Confirm(plan, to, revision.Value);
            await call.ApplyAsync(plan).ConfigureAwait(false);
        }
        // A script must learn that keys of its input are missing, unless it has chosen that.
        if (plan.LeftOut > 0 && !call.Flags.IsGiven("leases"))
        {
            throw new IOException($"keys left out because of their leases: {plan.LeftOut}. Use --leases skip to accept "
                + "that, or --leases keep or detach to write them");
        }
        call.ReportDrift(plan);
    }

    private static async Task ReadInputAsync(BulkCall call, DumpKeys keys)
    {
        using Stream raw = call.FileOf(0) is { } path ? File.OpenRead(path)
            : Console.IsInputRedirected && call.Call.Terminal.RawInput is { } piped ? piped
            : throw CommandArguments.Wrong("name a file, or pipe a dump into this command");
        await keys.CollectAsync(raw, call.Progress).ConfigureAwait(false);
        call.Note($"Keys in the input: {keys.Input.Count}.");
        if (keys.Input.IsGarbled && !call.Flags.Bool("skip-encoding-check"))
        {
            throw new IOException("the text in the input was garbled by a wrong code page, as in PowerShell's > and |. "
                + "Use the original dump, or jq with -a. If the text is right, add --skip-encoding-check");
        }
        if (keys.Input.MayLackValues && !call.Flags.Bool("empty-values"))
            throw new IOException("the input has no values, as with --keys-only. If that is right, add --empty-values");
        if (keys.Input.IsPartial)
            call.Note("Warning: the input was read with a limit or filtered, and does not have all keys of its range.");
    }

    /// <summary>Returns the prefix that all keys of the input have, and the one that replaces it.</summary>
    private static (ByteString From, ByteString To) PrefixesOf(BulkCall call, DumpKeys keys)
    {
        ByteString? stated = BytesOf("from-prefix"), target = BytesOf("prefix");
        bool prunes = call.Flags.Bool("prune");
        if (target is null && !prunes)
        {
            return stated is null
                ? (ByteString.Empty, ByteString.Empty)
                : throw CommandArguments.Wrong("--from-prefix needs --prefix or --prune");
        }
        ByteString from = stated ?? keys.Input.Prefix ?? throw new IOException(
            "the input does not name the prefix that it was made from. Give that in --from-prefix");
        ByteString to = target ?? from;
        string old = from.ToStringUtf8();
        // An empty shell variable must not select other keys.
        if (to.IsEmpty && !call.Flags.Bool(KeyArguments.AllKeys.Name))
            throw CommandArguments.Wrong("the empty prefix selects all keys, which needs --all-keys");
        if (keys.FindOutside(from) is { } key)
            throw new IOException($"the key {key.ToStringUtf8()} in the input does not have the prefix {old}");
        // A dump of a misspelled prefix is valid and empty.
        if (prunes && (keys.Input.Count == 0 ? "it has no keys" : keys.FindGap(from, stated)) is { } gap)
            throw new IOException($"--prune cannot use this input, because {gap}. Nothing was changed");
        CheckSlashes(keys, from, to, isStated: stated is not null, prunes);
        return (from, to);

        ByteString? BytesOf(string flag) => call.Flags.IsGiven(flag)
            ? ArgumentEncoding.BytesOf(call.Call with { Words = [call.Flags.Text(flag)] }, 0)
            : null;
    }

    /// <summary>Rejects prefixes that probably lack their final slash.</summary>
    private static void CheckSlashes(DumpKeys keys, ByteString from, ByteString to, bool isStated, bool prunes)
    {
        if (from.IsEmpty || to.IsEmpty)
            return;
        bool isNamed = keys.Input.Prefix is not null, hasSlash = to.Span.EndsWith("/"u8);
        string old = from.ToStringUtf8(), name = to.ToStringUtf8();
        // Moving /a/ to /b writes /bkey. A --from-prefix that the input needs anyway does not confirm deletions.
        if (from.Span.EndsWith("/"u8) != hasSlash && (!isStated || (prunes && !isNamed)))
        {
            throw CommandArguments.Wrong($"only one of the prefixes {old} and {name} ends with a slash. If that is "
                + $"intended, {(isStated ? "omit --prune" : "also give the first in --from-prefix")}");
        }
        // Pruning /b also deletes /beta, about which the keys under /a/ say nothing.
        ByteString folder = ByteString.CopyFromUtf8(old + "/");
        if (prunes && !hasSlash && !(isNamed && from == to) && keys.Read(folder, folder).Any())
        {
            throw CommandArguments.Wrong($"the input has keys under {old}/, but --prune would also delete keys "
                + $"beside {name}/. End both --from-prefix and --prefix with a slash");
        }
    }
}
