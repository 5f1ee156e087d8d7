using Serilog;

namespace EtcdNet.Server.Consensus;

/// <summary>
/// The threads of a member: one for each stage, and one that does their work for a client that is alone. What escapes from one of them leaves the
/// member in an unknown state, so it is reported as fatal: restarting from disk is safe, going on is not.
/// </summary>
internal sealed class ConsensusThreads
{
    private readonly RaftLoop _loop;
    private readonly LogWriter _writer;
    private readonly Applier _applier;
    private readonly StandIn _standIn;
    private readonly Action<Exception> _fatal;
    private readonly ILogger _log;
    private readonly List<Thread> _threads = [];
    private volatile bool _isAbandoned;

    public ConsensusThreads(RaftLoop loop, LogWriter writer, Applier applier, StandIn standIn, Action<Exception> fatal, ILogger log)
    {
        _loop = loop;
        _writer = writer;
        _applier = applier;
        _standIn = standIn;
        _fatal = fatal;
        _log = log.ForContext<ConsensusThreads>();
    }

    public void Start()
    {
        _threads.Add(Start("raft-loop", _loop.Run));
        _threads.Add(Start("log-writer", _writer.Run));
        _threads.Add(Start("applier", _applier.Run, EntryReader.StackBytes));
        // Nobody waits for its end: a stage that has ended gives it no more turns, and it may run the code of a client who waits for the end of this member.
        Start(StandIn.ThreadName, _standIn.Run);
    }

    /// <summary>Lets each thread finish what it has, in the order of the work's way.</summary>
    public void Stop()
    {
        _loop.Stop();
        Join("raft-loop");
        _writer.Stop();
        Join("log-writer");
        _applier.Stop();
        Join("applier");
        _applier.FailClients();
        _standIn.Stop();
    }

    /// <summary>Stops all at once, also when one of them has failed; from now on failures are nobody's business.</summary>
    /// <param name="patience">How long to wait for each.</param>
    /// <returns>False when one does not end.</returns>
    public bool Abandon(TimeSpan patience)
    {
        _isAbandoned = true;
        _loop.Stop();
        _writer.Stop();
        _applier.Abandon();
        _standIn.Stop();
        bool haveEnded = _threads.TrueForAll(thread => thread.Join(patience));
        if (Find("applier") is { IsAlive: false })
            _applier.FailClients();
        return haveEnded;
    }

    private Thread Start(string name, Action run, int stackBytes = 0)
    {
        var thread = new Thread(() => RunGuarded(name, run), stackBytes) { Name = name, IsBackground = true };
        thread.Start();
        return thread;
    }

    private Thread? Find(string name) => _threads.Find(thread => thread.Name == name);

    private void Join(string name) => Find(name)?.Join();

    private void RunGuarded(string name, Action run)
    {
        try
        {
            run();
        }
        catch (Exception error)
        {
            if (_isAbandoned)
                return;
            _log.Fatal(error, "thread {Thread} failed; the member cannot continue", name);
            _fatal(error);
        }
    }
}
