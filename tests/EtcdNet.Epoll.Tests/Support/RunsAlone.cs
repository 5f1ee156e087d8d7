namespace EtcdNet.Epoll.Tests;

/// <summary>Tests that measure the heap or depend on free processors do not run concurrently with others.</summary>
[CollectionDefinition(nameof(RunsAlone), DisableParallelization = true)]
public sealed class RunsAlone;
