namespace EtcdNet.Simulation.Tests.Joining;

/// <summary>Runs events and the continuations of async methods on one thread, in simulated milliseconds.</summary>
internal sealed class Clock : SynchronizationContext
{
    private readonly PriorityQueue<Action, long> _events = new();
    private long _sequence;

    public int Now { get; private set; }

    /// <summary>Lets a task run in the background. If it fails, so does <see cref="Run"/>.</summary>
    public static async void Detach(Task task) => await task;

    public override void Post(SendOrPostCallback d, object? state) => After(0, () => d(state));

    public void After(int delay, Action action) => _events.Enqueue(action, ((long)(Now + delay) << 32) | _sequence++);

    public Task Delay(int delay)
    {
        var done = new TaskCompletionSource();
        After(delay, done.SetResult);
        return done.Task;
    }

    public void Run(Func<Task> scenario)
    {
        SynchronizationContext? previous = Current;
        SetSynchronizationContext(this);
        try
        {
            Task task = scenario();
            while (!task.IsCompleted)
            {
                Assert.True(_events.TryDequeue(out Action? action, out long key));
                Now = (int)(key >> 32);
                Assert.True(Now < 3_600_000, "the scenario does not end");
                action();
            }
            task.GetAwaiter().GetResult();
        }
        finally
        {
            SetSynchronizationContext(previous);
        }
    }
}
