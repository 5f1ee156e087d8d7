using EtcdNet.StateMachine.Errors;

namespace EtcdNet.Core.Calls;

/// <summary>What one client may use on this member under the policy file. Thread-safe.</summary>
public interface IClientBudget
{
    /// <summary>Charges one request and its bytes. Returns null, or the error if a rate limit rejects it.</summary>
    EtcdError? TryAdmit(long bytes);

    /// <summary>
    /// Waits until the rates permit another watch, and then calls <see cref="TryAddWatch"/>. Rates never reject a
    /// watch: the Go client resumes all its watches at once, and does not retry one that is canceled.
    /// </summary>
    ValueTask<EtcdError?> AdmitWatchAsync(long bytes, CancellationToken cancellation);

    /// <summary>Stops counting a watch.</summary>
    void RemoveWatch();

    /// <summary>Counts a lease that is about to be granted. <see cref="SettleLease"/> must follow.</summary>
    /// <exception cref="EtcdException">The client has too many leases.</exception>
    void ReserveLease();

    /// <summary>Counts a reserved lease for as long as it exists.</summary>
    /// <param name="id">The ID of the lease, or 0 if the grant failed.</param>
    void SettleLease(long id);

    /// <summary>Delays a rejection if the client causes many, so that immediate retries cost little.</summary>
    /// <param name="bytes">The size of the request, which stays in memory meanwhile.</param>
    /// <param name="timeLeft">The time until the call's deadline, if it has one.</param>
    Task PaceRejectionAsync(long bytes, TimeSpan? timeLeft);
}
