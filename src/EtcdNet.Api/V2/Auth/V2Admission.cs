using EtcdNet.Core.Policies;

namespace EtcdNet.Api.V2.Auth;

/// <summary>Charges an admitted v2 request to its client's budget. The default value has no limits.</summary>
internal readonly struct V2Admission(ClientBudget? budget, Allowance? allowance, bool isWatch, long requestBytes)
    : IDisposable
{
    /// <summary>Charges bytes of the response. A successful deletion is free.</summary>
    public void Charge(long bytes)
    {
        if (allowance is null)
            budget?.Charge(bytes);
        else if (allowance is Allowance.V2Refreshes)
            budget?.Charge(Allowance.V2Refreshes, calls: 0, bytes);
    }

    /// <summary>Charges an error response, and delays it if too many of the client's deletions fail.</summary>
    public Task ChargeErrorAsync(long bytes)
    {
        if (allowance is Allowance.EmptyDeletions or Allowance.DeletionReads)
            return budget!.PaceAsync(allowance.Value, requestBytes + bytes, timeLeft: null);
        Charge(bytes);
        return Task.CompletedTask;
    }

    /// <summary>Waits until the client is within its byte rate.</summary>
    public Task WaitForByteRateAsync(CancellationToken cancellation) =>
        budget?.WaitForByteRateAsync(cancellation) ?? Task.CompletedTask;

    /// <summary>Ends the request. Call it once.</summary>
    public void Dispose()
    {
        if (isWatch)
            budget?.RemoveWatch();
        budget?.Leave();
    }
}
