using EtcdNet.StateMachine;
using EtcdNet.StateMachine.Slabs;
using EtcdNet.Storage.Progress;

namespace EtcdNet.Storage.Records;

/// <summary>Reports the progress of the scan that builds a state machine's key index from a store.</summary>
/// <param name="records">The store's records.</param>
/// <param name="storedBytes">The space that the records occupy in the store.</param>
/// <param name="progress">Receives the progress; may be null.</param>
public sealed class MeteredRecords(IRecordSource records, long storedBytes, ProgressMeter? progress) : IRecordSource
{
    /// <inheritdoc/>
    public IImageReader? SavedIndex => records.SavedIndex;

    /// <inheritdoc/>
    public long FirstAddress => records.FirstAddress;

    /// <inheritdoc/>
    public void Scan(RecordVisitor visitor)
    {
        progress?.Begin("building the key index", storedBytes);
        records.Scan((revision, info, bytes) =>
        {
            visitor(revision, info, bytes);
            progress?.Add(RecordSize.Of(bytes.Length + info.OmittedBytes));
        });
    }
}
