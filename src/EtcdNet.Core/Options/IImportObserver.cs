using EtcdNet.Storage.Progress;

namespace EtcdNet.Core.Options;

/// <summary>Shows the import of an etcd data directory to a user. It is called only during an import.</summary>
public interface IImportObserver
{
    /// <summary>Called when the import begins. The result is disposed when the import succeeds or fails.</summary>
    IDisposable? Show(ProgressMeter progress);

    /// <summary>Called after a successful import, with the directory that now holds etcd's files.</summary>
    void Imported(string originalFiles);
}
