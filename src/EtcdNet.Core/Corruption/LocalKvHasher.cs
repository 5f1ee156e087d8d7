using EtcdNet.Runtime;
using EtcdNet.StateMachine;
using EtcdNet.StateMachine.Mvcc;
using Serilog;

namespace EtcdNet.Core.Corruption;

/// <summary>
/// Hashes this member's keys for local checks and for peers. Hashing reads every record, so it runs in the background,
/// one hash at a time.
/// </summary>
internal sealed class LocalKvHasher(StateMachine.StateMachine machine, WorkLanes lanes, ILogger log) : IDisposable
{
    private readonly ILogger _log = log.ForContext<LocalKvHasher>();
    private readonly SemaphoreSlim _turn = new(1);

    /// <summary>
    /// Hashes the keys at a revision (0 for the current one). If a record is corrupted, logs that and returns null.
    /// </summary>
    /// <exception cref="StateMachine.Errors.EtcdException">Compacted, FutureRev.</exception>
    /// <exception cref="OperationCanceledException">Cancelled.</exception>
    public async Task<KvHashResult?> AtAsync(long revision, CancellationToken cancellation)
    {
        await _turn.WaitAsync(cancellation).ConfigureAwait(false);
        try
        {
            await lanes.Scans.EnterAsync(cancellation);
            return machine.HashKv(revision, cancellation);
        }
        catch (BackendCorruptedException damage)
        {
            _log.Error("the data of this member cannot be hashed: {Damage:l}", damage.Message);
            return null;
        }
        finally
        {
            _turn.Release();
        }
    }

    /// <inheritdoc/>
    public void Dispose() => _turn.Dispose();
}
