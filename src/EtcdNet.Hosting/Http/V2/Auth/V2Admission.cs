using EtcdNet.Server.Policies;

namespace EtcdNet.Hosting.Http.V2.Auth;

/// <summary>An admitted v2 request's hold on its client's budget. The default value has no limits.</summary>
internal readonly struct V2Admission(ClientBudget? budget, Allowance? allowance, bool isWatch) : IDisposable
{
    /// <summary>Whether the request is of a kind that may have waited for its admission.</summary>
    public bool IsPaced => allowance is not null;

    /// <summary>Charges bytes of the response.</summary>
    public void Charge(long bytes)
    {
        if (allowance is { } kind)
            budget?.Charge(kind, bytes);
        else
            budget?.Charge(bytes);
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
