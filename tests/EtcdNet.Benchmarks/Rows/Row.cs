namespace EtcdNet.Benchmarks.Rows;

/// <summary>A benchmark workload and its performance targets. Each workload is a row in the result tables.</summary>
internal abstract class Row(string word, string title, int requests)
{
    /// <summary>The row's name on the command line.</summary>
    public string Word { get; } = word;

    /// <summary>The row's title in tables.</summary>
    public string Title { get; } = title;

    /// <summary>The number of requests per run.</summary>
    public int Requests { get; } = requests;

    /// <summary>The metrics to report in addition to memory, with their targets.</summary>
    public required IReadOnlyList<Bound> Bounds { get; init; }

    /// <summary>The cluster size.</summary>
    public int Members { get; init; } = 1;

    /// <summary>Whether clients use TLS.</summary>
    public bool IsSecured { get; init; }

    /// <summary>Additional flags for every server.</summary>
    public IReadOnlyList<string> Flags { get; init; } = [];

    /// <summary>The row's position in a scaling series, if any.</summary>
    public Scale? Scale { get; init; }

    /// <summary>The name of the group of rows that are compared with each other.</summary>
    public virtual string Series => Scale?.Of ?? Word;

    /// <summary>The minimum amount of memory that the machine needs.</summary>
    public int GibibytesMin { get; init; }

    /// <summary>The reason that the row cannot run on this machine, or null.</summary>
    public virtual string? Obstacle => GC.GetGCMemoryInfo().TotalAvailableMemoryBytes >> 30 < GibibytesMin ? $"it needs {GibibytesMin} GiB of memory" : null;

    /// <summary>Populates a fresh cluster before the runs.</summary>
    public Func<Fleet, Task> Prepare { get; init; } = static _ => Task.CompletedTask;

    /// <summary>Runs the workload once.</summary>
    public abstract Task<Measurement> RunAsync(Fleet fleet, int round, int requests);
}

/// <summary>A step in a scaling series: the dimension that grows and its size in this step.</summary>
internal sealed record Scale(string Of, int Size);
