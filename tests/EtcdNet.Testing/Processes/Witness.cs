namespace EtcdNet.Testing.Processes;

/// <summary>The script <c>tests/witness</c>, which keeps a kube-apiserver running through a recovery.</summary>
public static class Witness
{
    /// <summary>Returns the script's path, or skips the test if a program that it needs is missing.</summary>
    public static string Require()
    {
        string artifacts = ServerTarget.Artifacts();
        string apiServer = Path.Combine(artifacts, "kubernetes", "bin", "kube-apiserver");
        Array.ForEach([apiServer, "/usr/bin/python3", "openssl"], static name => Processes.Require.Program(name));
        return Path.Combine(Path.GetDirectoryName(artifacts)!, "tests", "witness");
    }
}
