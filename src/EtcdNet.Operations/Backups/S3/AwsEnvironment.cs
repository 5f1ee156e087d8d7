using Amazon;
using Amazon.Runtime;
using Amazon.Runtime.CredentialManagement;

namespace EtcdNet.Operations.Backups.S3;

/// <summary>Prepares the AWS SDK where it would interpret the environment differently from the AWS CLI.</summary>
internal static class AwsEnvironment
{
    private const string ConfigFileVariable = "AWS_CONFIG_FILE";

    private static readonly Lazy<AwsProfiles> s_profiles = new(LocateProfiles);

    /// <summary>The profiles in the credentials file and the config file.</summary>
    public static AwsProfiles Profiles => s_profiles.Value;

    /// <summary>Whether the environment has keys, which take precedence over all other credentials.</summary>
    public static bool HasKeys =>
        Variable("AWS_ACCESS_KEY_ID") is not null && Variable("AWS_SECRET_ACCESS_KEY") is not null;

    /// <summary>Whether the environment has a web identity, which takes precedence over the profile.</summary>
    public static bool HasWebIdentity =>
        Variable("AWS_ROLE_ARN") is not null && Path.IsPathRooted(Variable("AWS_WEB_IDENTITY_TOKEN_FILE"));

    /// <summary>Whether the environment names the credential service of a container.</summary>
    public static bool HasContainer =>
        Variable("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI") is not null
        || Variable("AWS_CONTAINER_CREDENTIALS_FULL_URI") is not null;

    /// <summary>
    /// Loads the AWS profile and gives the SDK the environment's region. It must succeed before any other use of the
    /// SDK. It reads files, but does not use the network.
    /// </summary>
    /// <returns>The region that the environment or the profile names, if any.</returns>
    /// <exception cref="InvalidDataException">A profile file is malformed, and the environment has no keys.</exception>
    public static string? Prepare()
    {
        // Read the profile here first, to detect a malformed file. The SDK also reads it in a type initializer, where a
        // failure would last until the process restarts.
        CredentialProfile? profile = null;
        try
        {
            profile = Profiles.Selected();
        }
        catch (Exception) when (HasKeys)
        {
            HideProfiles();
        }

        // Set the SDK's global region, because its STS client needs one and the SDK does not read AWS_DEFAULT_REGION.
        string? region = Variable("AWS_REGION") ?? Variable("AWS_DEFAULT_REGION");
        if (region is not null && FallbackRegionFactory.GetRegionEndpoint(includeInstanceMetadata: false) is null)
            AWSConfigs.AWSRegion = region;

        MetadataProxyBypass.Install(
            Variable("AWS_EC2_METADATA_SERVICE_ENDPOINT"), Variable("AWS_CONTAINER_CREDENTIALS_FULL_URI"));
        return region ?? profile?.Region?.SystemName;
    }

    /// <summary>The trimmed value of an environment variable; null if it is unset or blank.</summary>
    public static string? Variable(string name) =>
        Environment.GetEnvironmentVariable(name)?.Trim() is { Length: > 0 } value ? value : null;

    /// <summary>
    /// Makes the SDK use the credentials file and the config file that the environment names. The SDK selects both
    /// paths only once. If a file is missing at that time, as when a sidecar writes it later, the SDK would permanently
    /// use the file in <c>~/.aws</c> instead.
    /// </summary>
    private static AwsProfiles LocateProfiles()
    {
        AWSConfigs.AWSProfilesLocation ??= Variable("AWS_SHARED_CREDENTIALS_FILE");
        if (Variable(ConfigFileVariable) is not { } config)
        {
            // Set AWS_CONFIG_FILE to the default path, or the SDK would look for the config file next to the custom
            // credentials file.
            if (AWSConfigs.AWSProfilesLocation is not null)
                Environment.SetEnvironmentVariable(ConfigFileVariable, SharedCredentialsFile.DefaultConfigFilePath);
            return new AwsProfiles(SharedCredentialsFile.DefaultConfigFilePath);
        }

        // The SDK has no setting for the config file. If the file is missing, make the SDK select /dev/null instead of
        // ~/.aws/config.
        Environment.SetEnvironmentVariable(ConfigFileVariable, File.Exists(config) ? config : "/dev/null");
        _ = SharedCredentialsFile.DefaultConfigFilePath;
        Environment.SetEnvironmentVariable(ConfigFileVariable, config);
        return new AwsProfiles(config);
    }

    /// <summary>
    /// Keeps the SDK from reading the credentials and config files, by pointing it to a directory that does not exist.
    /// </summary>
    private static void HideProfiles()
    {
        AWSConfigs.AWSProfilesLocation = Path.Combine(AppContext.BaseDirectory, $"{Guid.NewGuid()}", "credentials");
        Environment.SetEnvironmentVariable(ConfigFileVariable, null);
    }
}
