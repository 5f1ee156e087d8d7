using EtcdNet.Core.Consensus.Apply;
using EtcdNet.Core.Consensus.Entries;
using EtcdNet.Core.Consensus.Loop;
using Serilog;

namespace EtcdNet.Core.Consensus;

/// <summary>
/// Owns a member's threads: one per stage (Raft loop, WAL writer, applier). An unhandled exception leaves the member
/// in an unknown state and is reported as fatal, because only a restart from disk is safe.
/// </summary>
internal sealed class ConsensusThreads
{
    private static readonly TimeSpan s_failureCheck = TimeSpan.FromMilliseconds(50);

    private readonly RaftLoop _loop;
    private readonly WalWriter _writer;
    private readonly Applier _applier;
    private readonly Action<Exception> _fatal;
    private readonly ILogger _log;
    private readonly List<Thread> _threads = [];
    private readonly TaskCompletionSource _failed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private volatile bool _isAbandoned;
    private volatile bool _hasApplierEnded;

    public ConsensusThreads(RaftLoop loop, WalWriter writer, Applier applier, Action<Exception> fatal, ILogger log)
    {
        _loop = loop;
        _writer = writer;
        _applier = applier;
        _fatal = fatal;
        _log = log.ForContext<ConsensusThreads>();
    }

    /// <summary>Completes when a thread has failed, after the failure has been reported.</summary>
    public Task Failed => _failed.Task;

    /// <summary>Reports a fatal error, after which a stop no longer waits for the threads. Thread-safe.</summary>
    public void Fail(Exception error)
    {
        try
        {
            // A failed disk reports first, and then each thread that uses it.
            if (!Failed.IsCompleted)
                _fatal(error);
        }
        finally
        {
            _failed.TrySetResult();
        }
    }

    public void Start()
    {
        _threads.Add(Start("raft-loop", _loop.Run));
        _threads.Add(Start("log-writer", _writer.Run));
        _threads.Add(Start("applier", RunApplier, EntryReader.StackBytes));
    }

    /// <summary>Stops the threads in pipeline order, letting each finish its queued work.</summary>
    /// <returns>False if a thread has failed, before or during the call. Call <see cref="Abandon"/> then.</returns>
    public bool Stop() =>
        Stop("raft-loop", _loop.Stop) && Stop("log-writer", _writer.Stop) && Stop("applier", _applier.Stop);

    /// <summary>Responds to the clients of a batch that the applier did not finish, if its thread has ended.</summary>
    public void FailClientsOfApplier()
    {
        if (_hasApplierEnded)
            _applier.FailClients();
    }

    /// <summary>Stops all threads at once, even if one has failed. Later failures are not reported.</summary>
    /// <param name="patience">How long to wait for each thread.</param>
    /// <returns>False if a thread did not exit in time.</returns>
    public bool Abandon(TimeSpan patience)
    {
        _isAbandoned = true;
        _loop.Stop();
        _writer.Stop();
        _applier.Abandon();
        bool haveEnded = _threads.TrueForAll(thread => thread.Join(patience));
        FailClientsOfApplier();
        return haveEnded;
    }

    private Thread Start(string name, Action run, int stackBytes = 0)
    {
        var thread = new Thread(() => RunGuarded(name, run), stackBytes) { Name = name, IsBackground = true };
        thread.Start();
        return thread;
    }

    private bool Stop(string name, Action stop)
    {
        if (Failed.IsCompleted)
            return false;
        stop();
        // Join with a timeout, because this thread may be waiting forever for another thread that has failed.
        Thread? thread = _threads.Find(thread => thread.Name == name);
        bool hasEnded = thread is null;
        while (!hasEnded && !Failed.IsCompleted)
            hasEnded = thread!.Join(s_failureCheck);
        return !Failed.IsCompleted;
    }

    private void RunApplier()
    {
        try
        {
            _applier.Run();
        }
        finally
        {
            _hasApplierEnded = true;
        }
    }

    private void RunGuarded(string name, Action run)
    {
        try
        {
            run();
        }
        catch (Exception error)
        {
            if (!_isAbandoned)
                Report(name, error);
        }
    }

    private void Report(string name, Exception error)
    {
        try
        {
            _log.Fatal(error, "thread {Thread} failed; the member cannot continue", name);
        }
        catch (OutOfMemoryException)
        {
            // Logging failed, but the failure must still be reported to the owner below.
        }
        Fail(error);
    }
}
