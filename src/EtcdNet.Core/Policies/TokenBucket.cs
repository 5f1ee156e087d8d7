namespace EtcdNet.Core.Policies;

/// <summary>
/// A token bucket, initially unlimited. Unlike that of System.Threading.RateLimiting, it can go into debt, which a
/// response of unknown size requires, and it keeps its balance when the rate changes. Not thread-safe.
/// </summary>
internal sealed class TokenBucket
{
    private double _capacity = double.PositiveInfinity;
    private double _rate = 1;

    /// <summary>The available tokens; negative while in debt.</summary>
    public double Balance { get; private set; } = double.PositiveInfinity;

    public bool IsFull => Balance >= _capacity;

    /// <summary>The seconds until the debt is repaid.</summary>
    public double DebtSeconds => Balance < 0 ? -Balance / _rate : 0;

    public void Configure(long rate, long capacity)
    {
        bool isUnlimited = rate == Policy.Unlimited;
        _rate = rate;
        _capacity = isUnlimited ? double.PositiveInfinity : capacity;
        Balance = isUnlimited ? _capacity : Math.Min(Balance, _capacity);
    }

    public void Refill(double seconds) => Balance = Math.Min(Balance + (seconds * _rate), _capacity);

    public void Take(long tokens) => Balance -= tokens;

    /// <summary>Takes tokens, but does not increase the debt beyond what is repaid in the given time.</summary>
    public void Take(long tokens, double debtSecondsMax) =>
        Balance = Math.Max(Balance - tokens, Math.Min(Balance, -debtSecondsMax * _rate));
}
