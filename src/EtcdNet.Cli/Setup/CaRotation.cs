using System.Security.Cryptography;

namespace EtcdNet.Cli.Setup;

/// <summary>How far the files of a rotation are. Each step is recorded when it starts and when it ends.</summary>
internal enum RotationStage
{
    None,
    Trusting,
    Trusted,
    Reissuing,
    Reissued,
    Dropping,
    Dropped,
}

/// <summary>
/// Replaces both CAs in a folder. The files of two consecutive steps work together in any mix, so they can be copied
/// in any order, even after an interruption. A repeated step completes its work and never undoes a later one.
/// </summary>
internal sealed class CaRotation(ClusterFolder folder)
{
    /// <summary>The progress, which is stored in ca/rotation.</summary>
    public RotationStage Stage
    {
        get => File.Exists(StageFile) && Enum.TryParse(File.ReadAllText(StageFile), out RotationStage stage)
            // If the new keys are lost too, the rotation starts again with further CAs.
            && (stage is RotationStage.Trusting or >= RotationStage.Dropping
                || (folder.ClientCa.HasNext && folder.PeerCa.HasNext))
                ? stage
                : RotationStage.None;
        private set => PrivateFile.Write(StageFile, value.ToString());
    }

    private string StageFile => folder.OfMember("ca", "rotation");

    /// <summary>Adds new CAs to all folders. It starts a rotation unless one is in progress.</summary>
    public void Trust()
    {
        Import();
        if (Stage is RotationStage.None or >= RotationStage.Dropping)
        {
            folder.ClientCa.DeleteNext();
            folder.PeerCa.DeleteNext();
            Stage = RotationStage.Trusting;
        }
        string token = RandomNumberGenerator.GetHexString(12, lowercase: true);
        folder.ClientCa.TrustNext($"client CA {token}");
        folder.PeerCa.TrustNext($"peer CA {token}");
        Distribute();
        Reach(RotationStage.Trusted);
    }

    /// <summary>Renews all certificates with the new CAs, and returns the names that it skipped as revoked.</summary>
    public List<string> Reissue(int days)
    {
        Import();
        if (Stage < RotationStage.Reissued)
        {
            Stage = RotationStage.Reissuing;
            folder.ClientCa.SwitchToNext();
            folder.PeerCa.SwitchToNext();
        }
        Distribute();
        List<string> revoked = [];
        foreach (string name in folder.Members.Concat(folder.Clients))
        {
            if (folder.Renew(name, days) is null)
                revoked.Add(name);
        }
        Reach(RotationStage.Reissued);
        return revoked;
    }

    /// <summary>Removes the old CAs from all folders.</summary>
    public void Drop()
    {
        Import();
        if (string.Join(", ", folder.ClientCa.FindNotReissued()) is [_, ..] names)
        {
            throw new IOException($"these names have certificates only from the old CA: {names}. Put their folders "
                + "back and repeat the step 'reissue', or use 'etcdnet cert client' or 'etcdnet cert revoke'");
        }
        Reach(RotationStage.Dropping);
        foreach ((CertificateAuthority authority, _) in folder.Authorities)
        {
            // The new key may have been deleted from its final place since the last step.
            if (authority.HasNext)
                authority.SwitchToNext();
            authority.RetireOld();
            authority.DeleteNext();
        }
        Distribute();
        Reach(RotationStage.Dropped);
    }

    private void Reach(RotationStage stage)
    {
        if (Stage < stage)
            Stage = stage;
    }

    /// <summary>Completes the records from the other folders, in case ca was lost or restored from a backup.</summary>
    private void Import()
    {
        foreach ((CertificateAuthority authority, string file) in folder.Authorities)
        {
            foreach (string member in folder.Members)
                authority.ImportRevocations(folder.OfMember(member));
            foreach (string member in folder.ActiveMembers)
            {
                authority.ImportGenerations(folder.OfMember(member));
                authority.ImportRecord(folder.OfMember(member, file), member);
            }
        }
        foreach (string client in folder.Clients)
            folder.ClientCa.ImportRecord(folder.OfClient(client, "client"), client);
        folder.RecoverEndpoints();
    }

    private void Distribute()
    {
        foreach ((CertificateAuthority authority, _) in folder.Authorities)
        {
            foreach (string member in folder.Members.Append("ca"))
            {
                authority.WriteRevocationList(folder.OfMember(member));
                authority.WriteCertificate(folder.OfMember(member));
            }
        }
        foreach (string client in folder.Clients)
            folder.ClientCa.WriteCertificate(folder.OfClient(client));
    }
}
