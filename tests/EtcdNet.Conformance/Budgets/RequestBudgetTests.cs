using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Budgets;

/// <summary>
/// Limits the allocated bytes and thread wakeups per request. These counts depend less on machine load than timings do,
/// but they need an otherwise idle machine. Lower a budget whenever a change reduces the cost.
/// </summary>
public sealed class RequestBudgetTests(BudgetServer server, ITestOutputHelper output) : IClassFixture<BudgetServer>
{
    private const string SocketThread = ".NET Sockets";
    private const int Requests = 3000;
    // Enough requests to amortize occasional allocations, such as those for a new WAL segment.
    private const int RequestsThatAllocate = 9000;
    private const string OtherThreads = "any other";

    /// <summary>
    /// The allowed wakeups per request for each thread. Thread pool threads are excluded because they spin before
    /// sleeping, which makes their wakeups random. A needless thread pool hop in a Range shows up as extra allocations
    /// instead.
    /// </summary>
    private static readonly Dictionary<string, Dictionary<string, double>> _wakes = new()
    {
        ["Range"] = new() { [SocketThread] = 1.2, [OtherThreads] = 0.3 },
        ["Put"] = new()
        {
            // The Raft loop wakes up if the WAL write finishes while the socket's thread is still running the loop.
            [SocketThread] = 2.5, ["log-writer"] = 1.5, ["applier"] = 1.5, ["raft-loop"] = 1.5,
            [OtherThreads] = 0.3,
        },
    };

    [Theory]
    [InlineData("Put", 5700)]
    [InlineData("Txn", 7000)]
    [InlineData("Update", 9400)]
    [InlineData("Range", 2100)]
    public async Task A_request_allocates_no_more_than_its_budget(string method, double budget)
    {
        double first = await server.AllocatedAsync();
        double before = await server.AllocatedAsync();
        await (method == "Update"
            ? server.UpdateAsync(RequestsThatAllocate)
            : server.SendAsync(method, RequestsThatAllocate));
        double after = await server.AllocatedAsync();

        // Subtract the allocations of the metrics request itself.
        double bytes = (after - before - (before - first)) / RequestsThatAllocate;
        output.WriteLine($"{bytes:0} bytes");
        Assert.InRange(bytes, 1, budget);
    }

    // A Put costs four wakeups, and a fifth about half of the time for the Raft loop. One more exceeds the total.
    [Theory]
    [InlineData("Put", 5.3)]
    [InlineData("Range", 1.3)]
    public async Task A_request_wakes_threads_no_more_often_than_its_budget(string method, double total)
    {
        Dictionary<string, double> budget = _wakes[method];
        ThreadSwitches[] threads = await server.SwitchesAsync(method, Requests);
        Dictionary<string, double> wakes = threads
            .GroupBy(thread => budget.ContainsKey(thread.Name) ? thread.Name : OtherThreads)
            .ToDictionary(static group => group.Key, static group => group.Sum(static thread => thread.Waits) / (double)Requests);
        output.WriteLine(string.Join(", ", wakes.Select(static thread => $"{thread.Key}: {thread.Value:0.00}")));

        Assert.InRange(wakes.Values.Sum(), 0, total);
        Assert.Empty(wakes.Where(thread => thread.Value > budget[thread.Key]).Select(static thread => $"{thread.Key}: {thread.Value:0.00} times a request"));
        // A client on the same CPU preempts the server at each response, and sends again before the server blocks.
        long turns = threads.Where(static thread => thread.Name == SocketThread)
            .Sum(static thread => thread.Waits + thread.Preemptions);
        Assert.True(turns > Requests / 2, $"{Requests} requests did not reach the threads that were looked at: they ran {turns} times");
    }
}
