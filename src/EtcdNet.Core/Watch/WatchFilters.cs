namespace EtcdNet.Core.Watch;

/// <summary>The event types that a watcher excludes (WatchCreateRequest.FilterType as flags).</summary>
[Flags]
public enum WatchFilters
{
    /// <summary>Excludes nothing.</summary>
    None = 0,

    /// <summary>NOPUT: puts are left out.</summary>
    NoPut = 1,

    /// <summary>NODELETE: deletes are left out.</summary>
    NoDelete = 2,
}
