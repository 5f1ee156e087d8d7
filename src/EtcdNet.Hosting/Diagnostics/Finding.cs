using EtcdNet.Protocol.Etcdnetpb;

namespace EtcdNet.Hosting.Diagnostics;

/// <summary>The severities of findings, and their factory methods.</summary>
internal static class Finding
{
    public const string Error = "error";
    public const string Warning = "warning";
    public const string Info = "info";
    public const string Skipped = "skipped";
    public const string Ok = "ok";

    /// <summary>Creates the finding of a check that found no problem.</summary>
    public static DoctorFinding Pass(string measured) => new() { Severity = Ok, Measured = measured };

    /// <summary>Creates the finding of a check that had no data.</summary>
    public static DoctorFinding Skip(string reason) => new() { Severity = Skipped, Measured = reason };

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

    /// <summary>Creates a finding that needs attention.</summary>
    public static DoctorFinding Problem(string severity, string measured, string why, string fix, string command) =>
        new() { Severity = severity, Measured = measured, Why = why, Fix = fix, Command = command };
}
