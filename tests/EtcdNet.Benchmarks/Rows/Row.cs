namespace EtcdNet.Benchmarks.Rows;

/// <summary>A kind of work, and what it may cost.</summary>
/// <param name="word">Its name on the command line.</param>
/// <param name="title">Its name in the tables.</param>
/// <param name="requests">How many requests are in a run.</param>
internal abstract class Row(string word, string title, int requests)
{
    /// <summary>Its name on the command line.</summary>
    public string Word { get; } = word;

    /// <summary>Its name in the tables.</summary>
    public string Title { get; } = title;

    /// <summary>Requests of a run.</summary>
    public int Requests { get; } = requests;

    /// <summary>What is looked at besides the memory.</summary>
    public required IReadOnlyList<Bound> Bounds { get; init; }

    /// <summary>Members of the cluster.</summary>
    public int Members { get; init; } = 1;

    /// <summary>Whether clients come over TLS.</summary>
    public bool IsSecured { get; init; }

    /// <summary>Of what there is more and more in rows that belong together, and how much in this one.</summary>
    public Scale? Scale { get; init; }

    /// <summary>Rows that are compared with each other have the same.</summary>
    public virtual string Series => Scale?.Of ?? Word;

    /// <summary>Memory that the machine needs for it.</summary>
    public int GibibytesMin { get; init; }

    /// <summary>Why it cannot be measured on this machine; null when it can.</summary>
    public virtual string? Obstacle => GC.GetGCMemoryInfo().TotalAvailableMemoryBytes >> 30 < GibibytesMin ? $"it needs {GibibytesMin} GiB of memory" : null;

    /// <summary>Fills a fresh cluster with what the runs need.</summary>
    public Func<Fleet, Task> Prepare { get; init; } = static _ => Task.CompletedTask;

    /// <summary>Plays the work once.</summary>
    /// <param name="fleet">To whom.</param>
    /// <param name="round">Number of the run.</param>
    /// <param name="requests">How much of it.</param>
    public abstract Task<Measurement> RunAsync(Fleet fleet, int round, int requests);
}

/// <summary>A step on the way to very much of something.</summary>
internal sealed record Scale(string Of, int Size);
