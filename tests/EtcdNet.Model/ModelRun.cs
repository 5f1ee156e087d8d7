using System.Text;
using EtcdNet.Model.Script;

namespace EtcdNet.Model;

/// <summary>Runs many random scripts on several threads.</summary>
public sealed class ModelRun
{
    public const int StepsPerScript = 2000;

    private readonly Lock _gate = new();
    private readonly int _seed;
    private readonly int _scripts;
    private int _next;
    private int _done;
    private int _failedSeed;
    private Failure? _failure;

    /// <summary>Creates a run.</summary>
    /// <param name="seed">The first script's seed. Later scripts use consecutive seeds.</param>
    /// <param name="operations">The total number of steps, rounded up to complete scripts.</param>
    public ModelRun(int seed, long operations)
    {
        _seed = seed;
        _scripts = checked((int)((operations + StepsPerScript - 1) / StepsPerScript));
    }

    /// <summary>Statistics about what the run covered.</summary>
    public Tally Tally { get; } = new();

    /// <summary>Steps done so far.</summary>
    public long Operations => (long)Volatile.Read(ref _done) * StepsPerScript;

    /// <summary>Called after each script.</summary>
    public Action<ModelRun>? Progress { get; init; }

    /// <summary>Runs the scripts until all pass or one fails.</summary>
    /// <returns>Null on success; otherwise a report with the seed, the shrunk script and the failure.</returns>
    public string? Run(int threads)
    {
        Thread[] workers = [.. Enumerable.Range(0, threads).Select(_ => new Thread(Work))];
        foreach (Thread worker in workers)
            worker.Start();
        foreach (Thread worker in workers)
            worker.Join();
        return _failure is null ? null : Report(_failedSeed, _failure, static script => Session.Run(script), out _);
    }

    /// <summary>Shrinks a failing script and returns a report with its seed, its steps and the failure.</summary>
    public static string Report(int seed, Failure failure, Func<IReadOnlyList<Step>, Failure?> run, out List<Step> script)
    {
        script = Generator.Script(seed, StepsPerScript).GetRange(0, failure.Step + 1);
        var text = new StringBuilder($"seed {seed}, step {failure.Step}: {failure.Reason}\n");
        var shrinker = new Shrinker(run);
        try
        {
            (script, failure) = shrinker.Shrink(script);
        }
        catch (ArgumentException)
        {
            return text.Append("It does not fail when it is run again: it depends on the moment.").ToString();
        }
        text.Append($"The shortest script found ({script.Count} steps, {shrinker.Tries} tries):\n");
        for (int i = 0; i < script.Count; i++)
            text.Append($"  {i}: {script[i]}\n");
        return text.Append($"fails at step {failure.Step}: {failure.Reason}").ToString();
    }

    private void Work()
    {
        while (true)
        {
            int index = Interlocked.Increment(ref _next) - 1;
            if (index >= _scripts || Volatile.Read(ref _failure) is not null)
                return;
            int seed = unchecked(_seed + index);
            if (Session.Run(Generator.Script(seed, StepsPerScript), tally: Tally) is { } failure)
                Fail(seed, failure);
            Interlocked.Increment(ref _done);
            Progress?.Invoke(this);
        }
    }

    private void Fail(int seed, Failure failure)
    {
        lock (_gate)
        {
            if (_failure is null)
                (_failedSeed, _failure) = (seed, failure);
        }
    }
}
