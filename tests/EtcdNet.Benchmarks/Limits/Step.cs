namespace EtcdNet.Benchmarks.Limits;

/// <summary>The server's cost for one step of a scenario.</summary>
/// <param name="Name">The step's name.</param>
/// <param name="Seconds">Elapsed time, including the client's work.</param>
/// <param name="CpuSeconds">The server's user and system time.</param>
/// <param name="ResidentMebibytes">Resident memory after the step.</param>
/// <param name="PrivateMebibytes">Resident memory without mapped files.</param>
/// <param name="PeakMebibytes">Peak resident memory during the step.</param>
internal sealed record Step(string Name, double Seconds, double CpuSeconds, double ResidentMebibytes, double PrivateMebibytes, double PeakMebibytes)
{
    /// <summary>Returns the median of each value over several rounds of the same step.</summary>
    public static Step Median(IReadOnlyCollection<Step> rounds)
    {
        return new Step(
            rounds.First().Name, Of(static step => step.Seconds), Of(static step => step.CpuSeconds), Of(static step => step.ResidentMebibytes),
            Of(static step => step.PrivateMebibytes), Of(static step => step.PeakMebibytes));

        double Of(Func<Step, double> figure) => rounds.Select(figure).Order().ElementAt(rounds.Count / 2);
    }
}
