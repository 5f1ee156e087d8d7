using EtcdNet.Protocol.Etcdnetpb;

namespace EtcdNet.Operations.Diagnostics;

/// <summary>The severities of findings, and their factory methods.</summary>
internal static class Finding
{
    public const string Error = "error";
    public const string Warning = "warning";
    public const string Info = "info";
    public const string Skipped = "skipped";
    public const string Ok = "ok";

    /// <summary>Why the checks that assume one history are skipped. Their advice could destroy the only copy.</summary>
    public const string SplitFirst = "The members do not share one history; resolve that first.";

    private const string NotChecked = "Not checked:";

    /// <summary>Creates the finding of a check that found no problem.</summary>
    public static DoctorFinding Pass(string measured) => new() { Severity = Ok, Measured = measured };

    /// <summary>Passes a check that found no problem, or skips it if it omitted members.</summary>
    public static DoctorFinding Pass(string measured, IEnumerable<MemberReport> omitted) =>
        Wording.Names(omitted) is { Length: > 0 } names ? Skip($"{measured} {NotChecked} {names}.") : Pass(measured);

    /// <summary>Creates the finding of a check that had no data.</summary>
    public static DoctorFinding Skip(string reason) => new() { Severity = Skipped, Measured = reason };

    /// <summary>Returns why a check was skipped, without what it found on the members that it did cover.</summary>
    public static string SkipReason(DoctorFinding finding) =>
        finding.Measured[Math.Max(finding.Measured.IndexOf(NotChecked, StringComparison.Ordinal), 0)..];

    /// <summary>Creates the finding of a check for which no member provided a measurement.</summary>
    /// <param name="report">The cluster.</param>
    /// <param name="measurement">What is missing, for example "its status".</param>
    public static DoctorFinding Missing(ClusterReport report, string measurement) => Skip(
        report.Members.Any(MemberFacts.Responds) ? $"No member provided {measurement}." : "No member responds.");

    /// <summary>Creates the finding of a check that was skipped because no member provided its status.</summary>
    public static DoctorFinding MissingStatus(ClusterReport report) =>
        report.Members.FirstOrDefault(static member => member.Responds() && member.Error is not null) is { } failed
            ? Skip(Wording.Sentence($"No member provided its status: {failed.Error}"))
            : Missing(report, "its status");

    /// <summary>
    /// Creates a finding that needs attention. The ID of the problem must be a literal, because a repository rule looks
    /// for the test that applies its fix.
    /// </summary>
    public static DoctorFinding Problem(
        string id, string severity, string measured, string why, string fix, string command) =>
        new() { Problem = id, Severity = severity, Measured = measured, Why = why, Fix = fix, Command = command };
}
