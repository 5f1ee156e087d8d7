using EtcdNet.Benchmarks.Http2;
using EtcdNet.Protocol.Etcdserverpb;
using Google.Protobuf;

namespace EtcdNet.Benchmarks.Limits;

/// <summary>Reads a prefix at old revisions, after its keys were updated in random order and then deleted.</summary>
internal sealed class OldRevisionScenario : ILimitsScenario
{
    private const int Keys = 200_000;
    private const int PageKeys = 500;
    private const int Counts = 50;
    private const int Times = 5;

    /// <inheritdoc/>
    public string Word => "old-revisions";

    /// <inheritdoc/>
    public string Title => $"{Keys:N0} keys of 256 B, read at old revisions";

    /// <inheritdoc/>
    public async Task RunAsync(LimitsRun run)
    {
        int[] order = [.. Enumerable.Range(0, Keys)];
        var random = new Random(1);
        await run.StepAsync("fill", PutAllAsync);
        // Each list has its own revision, so that it cannot reuse the count of an earlier one.
        var old = new Stack<long>();
        while (old.Count < 2 * (Counts + Times + 2))
            old.Push((await run.Client.PutAsync("elsewhere", "")).Answer.Header.Revision);
        await run.StepAsync("update", PutAllAsync);
        await ReadAsync(run, "updated", old);
        var all = new DeleteRangeRequest { Key = Filler.Prefix, RangeEnd = Filler.PrefixEnd };
        _ = (await run.Client.DeleteAsync(all)).Answer;
        await ReadAsync(run, "deleted", old);

        Task PutAllAsync()
        {
            random.Shuffle(order);
            return new Filler(run.Client).PutAsync(Keys, 256, i => order[i]);
        }
    }

    private static async Task ReadAsync(LimitsRun run, string state, Stack<long> revisions)
    {
        long old = revisions.Pop();
        await Step($"the first page, {Counts} times", Counts, _ => From(0, revisions.Pop(), PageKeys));
        await Step("all pages", Keys / PageKeys, i => From(i * PageKeys, old, PageKeys));
        await Step($"everything, {Times} times", Times, _ => From(0, revisions.Pop(), limit: 0));
        await Step("10,000 single keys", 10_000, i => new RangeRequest { Key = Filler.Key(i * 17), Revision = old });

        Task Step(string name, int count, Func<int, IMessage> request) => run.StepAsync(
            $"{state}: {name}", () => new UnaryLoad(run.Url, "/etcdserverpb.KV/Range", 1, 1).RunAsync(count, request));
    }

    private static RangeRequest From(int key, long revision, long limit) =>
        new() { Key = Filler.Key(key), RangeEnd = Filler.PrefixEnd, Revision = revision, Limit = limit };
}
