using EtcdNet.Cli.Setup;
using EtcdNet.Cli.Terminal;

namespace EtcdNet.Cli.Commands;

// The steps of "etcdnet cert rotate".
internal static partial class SetupCommands
{
    private static async Task<int> RotateAsync(CommandCall call)
    {
        ClusterFolder folder = Open(call, static found => found.Exists || found.Members.Length > 0);
        var rotation = new CaRotation(folder);
        int days = Days(call);
        // A repeated step of the last rotation looks the same as a new rotation whose first step was skipped.
        if (call.Words[0] is "reissue" or "drop" && rotation.Stage == RotationStage.Dropped)
            Warn(call, "the last rotation is complete, so this replaces no CA. A new one starts with the step 'trust'");
        switch (call.Words[0])
        {
            case "trust":
                rotation.Trust();
                Print(call, "The folders trust the old and the new CAs.");
                foreach (string name in folder.ClientCa.FindNotReissued().Except(folder.Members).Except(folder.Clients))
                    Warn(call, $"{name} has a valid certificate, but no folder. Put it back and repeat this step");
                break;
            case "reissue":
                await RequireAsync(call, folder, rotation, RotationStage.Trusted).ConfigureAwait(false);
                foreach (string name in rotation.Reissue(days))
                    Print(call, $"Skipped {name}, which is revoked.");
                Print(call, "The folders have certificates from the new CAs.");
                break;
            case "drop":
                await RequireAsync(call, folder, rotation, RotationStage.Reissued).ConfigureAwait(false);
                rotation.Drop();
                Print(call, "The folders no longer trust the old CAs.");
                break;
            default:
                await RequireAsync(call, folder, rotation, RotationStage.Dropped).ConfigureAwait(false);
                Print(call, "No checked member trusts the old CAs. Open connections remain until a member restarts.");
                return 0;
        }
        Print(call, $"""

            1. Copy the *.crt and *.crl files to every member. Members need no restart.
            2. Copy the *.crt files to every client, and make it load them. The next step cannot check that.
            3. Continue.
                {NextCommand(call, rotation)}
            """);
        return 0;
    }

    /// <summary>Fails unless both the folder and the running members have reached a stage.</summary>
    private static async Task RequireAsync(
        CommandCall call, ClusterFolder folder, CaRotation rotation, RotationStage stage)
    {
        if (rotation.Stage < stage)
            throw new IOException($"an earlier step is not complete. First run: {NextCommand(call, rotation)}");
        IReadOnlyList<string> skipped = call.Flags.List("unchecked");
        List<string> problems = await new RotationCheck(folder, stage).FindProblemsAsync(skipped).ConfigureAwait(false);
        if (problems.Count > 0)
        {
            throw new IOException($"""
                the previous step is not confirmed on all members, so nothing was changed:
                  {string.Join("\n  ", problems)}
                Copy the *.crt and *.crl files to each member, and repeat this command. Revoke a member that was
                removed. To continue without checking a member, add --unchecked NAME.
                {OutdatedAdvice} instead.
                """);
        }
        if (skipped.Count > 0)
            Warn(call, $"not checked: {string.Join(", ", skipped)}");
    }

    private static string NextCommand(CommandCall call, CaRotation rotation)
    {
        string step = rotation.Stage switch
        {
            < RotationStage.Trusted => "trust",
            < RotationStage.Reissued => "reissue",
            < RotationStage.Dropped => "drop",
            _ => "verify",
        };
        return $"etcdnet cert rotate {step} --output {NextStep.Quote(call.Flags.Text(s_output.Name))}";
    }
}
