using EtcdNet.Testing.Processes;

namespace EtcdNet.Cluster.Tests.Deployment;

/// <summary>Runs docker/certificates.sh with a stand-in for Docker.</summary>
public sealed class CertificateScriptTests : IDisposable
{
    // Like the image, the stand-in offers an empty directory and no programs but sh and etcdnet.
    private const string Script = """
        cd "$0"
        mkdir -p bin image
        ln -sf /bin/sh image/sh
        ln -sf "$2" image/etcdnet
        cp "$1/certificates.sh" "$1/image.sh" .
        cat > bin/docker <<'END'
        #!/bin/sh -e
        [ "$1" != compose ] || exec echo stand-in
        until [ "$1" = stand-in ]; do shift; done
        shift
        cd "$(mktemp -d "$0.XXXXXX")"
        exec env PATH="$PWD/../../image" "$@"
        END
        chmod +x bin/docker
        shift 2
        PATH=$PWD/bin:$PATH sh certificates.sh "$@"
        """;

    private readonly TempDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Theory]
    [InlineData("ec -pkeyopt ec_paramgen_curve:prime256v1")]
    [InlineData("rsa:2048")]
    public async Task A_folder_from_openssl_keeps_its_ca_and_names(string key)
    {
        Require.Program("openssl");
        string ca = await InFolderAsync($"""
            openssl req -x509 -newkey {key} -nodes -days 3650 -keyout ca.key -out ca.crt -subj /CN=etcd-ca
            printf '%s\n' '' '*.old.test' 0.0.0.0 2001:db8::1 > names
            cat ca.crt ca.key ca.crt
            """);
        Assert.Contains("invalid host", (await RunScriptAsync(_directory, "https://wrong.test")).Error);
        CommandResult renewed = await RunScriptAsync(_directory, "new.test");
        Assert.Equal((0, ""), (renewed.ExitCode, renewed.Error));

        Assert.Equal(ca, await InFolderAsync("cat ca.crt ca.key members/ca.crt"));
        await InFolderAsync("""
            for name in 'hostname etcd3' 'hostname a.old.test' 'hostname new.test' 'ip 2001:db8::1' 'ip 127.0.0.1'; do
              openssl verify -CAfile ca.crt -purpose sslserver -verify_$name members/server.crt
            done
            openssl verify -CAfile ca.crt -purpose sslclient members/server.crt client.crt
            grep -x new.test names
            """);
        Assert.Equal(
            "700 600 755 644 644 644 \n", await InFolderAsync("stat --printf '%a ' . client.key members members/*"));
    }

    /// <summary>Runs a copy of the script, which writes to tls in the directory.</summary>
    internal static Task<CommandResult> RunScriptAsync(TempDirectory directory, params string[] names) =>
        Command.RunAsync(
            "sh", ["-ec", Script, directory.Path, DockerFolder.PathOf(""), ServerTarget.EtcdNet.Binary, .. names],
            limit: TimeSpan.FromMinutes(2));

    private async Task<string> InFolderAsync(string script)
    {
        CommandResult result =
            await Command.RunAsync("sh", ["-ec", $"mkdir -p \"$0\"; cd \"$0\"\n{script}", _directory.At("tls")]);
        Assert.True(result.ExitCode == 0, result.Error);
        return result.Output;
    }
}
