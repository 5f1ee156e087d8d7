namespace EtcdNet.Cluster.Tests;

/// <summary>
/// Test classes that depend on timing or load the disk heavily. They run one at a time, after the other classes, which
/// run two at a time.
/// </summary>
[CollectionDefinition(nameof(RunsAlone), DisableParallelization = true)]
public sealed class RunsAlone;
