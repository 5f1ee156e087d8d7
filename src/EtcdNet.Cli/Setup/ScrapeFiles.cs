using EtcdNet.Configuration;
using EtcdNet.Tls;

namespace EtcdNet.Cli.Setup;

/// <summary>The files with which Prometheus scrapes the client ports, in the folder of its certificate.</summary>
internal static class ScrapeFiles
{
    /// <summary>The client's name.</summary>
    public const string Client = MonitoringCertificate.Name;

    /// <summary>Returns the path of the list of members.</summary>
    public static string TargetsOf(ClusterFolder folder) => folder.OfClient(Client, "targets.yml");

    /// <summary>Writes the list of members, and the configuration unless it exists.</summary>
    public static void Write(ClusterFolder folder)
    {
        if (folder.OfClient(Client, "prometheus.yml") is var path && !File.Exists(path))
        {
            PrivateFile.Write(path, """
                # Paths are relative to this file. alerts.yml is in the package and in the archive.
                global:
                  scrape_interval: 10s
                  evaluation_interval: 10s
                rule_files:
                  - alerts.yml
                scrape_configs:
                  - job_name: etcd
                    scheme: https
                    tls_config:
                      ca_file: ca.crt
                      cert_file: client.crt
                      key_file: client.key
                    file_sd_configs:
                      - files: [targets.yml]
                """);
        }
        var targets = folder.ActiveMembers.Select(name => folder.RequireConfiguration(name).ClientUrl is { } url
            ? JsonText.Quote($"{new MemberAddress(name, [url.Host]).UrlHost}:{url.Port}")
            : throw new ConfigurationException($"the file of {name} does not set advertise-client-urls"));
        PrivateFile.Write(TargetsOf(folder), $"""
            # "etcdnet cert move" and "etcdnet cert sync" overwrite this file.
            - targets: [{string.Join(", ", targets)}]
            """);
    }
}
