using EtcdNet.Testing.Processes;

namespace EtcdNet.Containers.Tests;

/// <summary>Renders the chart without a cluster.</summary>
internal static class Helm
{
    /// <summary>Returns the path of helm, or skips the test. The control plane is installed with it.</summary>
    public static string Require()
    {
        string path = Path.Combine(ServerTarget.Artifacts(), "kubernetes", "bin", "helm");
        Assert.SkipUnless(File.Exists(path), "needs Kubernetes, which tests/run installs with micromamba");
        return path;
    }

    public static Task<CommandResult> TryRenderAsync(params string[] arguments) => Command.RunAsync(
        Require(),
        [
            "template", "etcdnet", Path.Combine(DockerEngine.Repository, "docker", "chart"),
            "--kubeconfig=/dev/null", "--namespace=test", .. arguments,
        ],
        limit: TimeSpan.FromMinutes(4));

    public static async Task<string> RenderAsync(params string[] arguments)
    {
        CommandResult result = await TryRenderAsync(arguments);
        Assert.True(result.ExitCode == 0, result.Error);
        return result.Output;
    }
}
