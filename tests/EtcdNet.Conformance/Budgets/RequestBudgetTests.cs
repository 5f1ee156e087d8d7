namespace EtcdNet.Conformance.Budgets;

/// <summary>
/// What a request of one client may cost in things that are counted and not timed, so that a busy machine changes little: allocated bytes, and
/// threads that are woken. Where a change saves some, the budget is lowered with it.
/// </summary>
public sealed class RequestBudgetTests(BudgetServer server) : IClassFixture<BudgetServer>
{
    private const int Requests = 3000;
    // What is allocated now and then, as for a new segment of the log, has to be shared by many.
    private const int RequestsThatAllocate = 9000;
    private const string OtherThreads = "any other";

    /// <summary>
    /// How often a request wakes each thread. Those of the pool are not among them: they look for work before they sleep, and are woken as
    /// chance has it. A needless turn in the pool costs a Range allocations instead, because it no longer ends where it began.
    /// </summary>
    private static readonly Dictionary<string, Dictionary<string, double>> _wakes = new()
    {
        ["Range"] = new() { [BudgetServer.SocketThread] = 1.2, [OtherThreads] = 0.3 },
        ["Put"] = new() { [BudgetServer.SocketThread] = 1.2, ["stand-in"] = 1.2, ["raft-loop"] = 0.3, ["log-writer"] = 0.3, ["applier"] = 0.3, [OtherThreads] = 0.3 },
    };

    [Theory]
    [InlineData("Put", 3800)]
    [InlineData("Txn", 5900)]
    [InlineData("Range", 1450)]
    public async Task A_request_allocates_no_more_than_its_budget(string method, double budget)
    {
        double first = await server.AllocatedAsync();
        double before = await server.AllocatedAsync();
        await server.SendAsync(method, RequestsThatAllocate);
        double after = await server.AllocatedAsync();

        // The question itself costs something, too.
        Assert.InRange((after - before - (before - first)) / RequestsThatAllocate, 1, budget);
    }

    [Theory]
    [InlineData("Put")]
    [InlineData("Range")]
    public async Task A_request_wakes_threads_no_more_often_than_its_budget(string method)
    {
        Dictionary<string, double> budget = _wakes[method];
        Dictionary<int, (string Name, long Waits)> before = server.Waits();
        await server.SendAsync(method, Requests);
        Dictionary<string, double> wakes = server.Waits()
            .GroupBy(thread => budget.ContainsKey(thread.Value.Name) ? thread.Value.Name : OtherThreads)
            .ToDictionary(static group => group.Key, group => group.Sum(thread => thread.Value.Waits - before.GetValueOrDefault(thread.Key).Waits) / (double)Requests);

        Assert.Empty(wakes.Where(thread => thread.Value > budget[thread.Key]).Select(static thread => $"{thread.Key}: {thread.Value:0.00} times a request"));
        Assert.True(wakes[BudgetServer.SocketThread] > 0.5, "the requests did not reach the threads that were looked at");
    }
}
