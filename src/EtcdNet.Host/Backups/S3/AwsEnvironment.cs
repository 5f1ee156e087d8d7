using Amazon;
using Amazon.Runtime;
using Amazon.Runtime.CredentialManagement;
using Amazon.Runtime.Credentials;

namespace EtcdNet.Host.Backups.S3;

/// <summary>Prepares the AWS SDK where it would interpret the environment differently from the AWS CLI.</summary>
internal static class AwsEnvironment
{
    /// <summary>Must succeed before any other use of the SDK. Reads files, but does not use the network.</summary>
    /// <returns>The region that the environment or the profile names, if any.</returns>
    /// <exception cref="InvalidDataException">A profile file is malformed.</exception>
    public static string? Prepare()
    {
        // The SDK ignores this variable permanently if the file is missing at first, as when a sidecar writes it.
        AWSConfigs.AWSProfilesLocation ??= Variable("AWS_SHARED_CREDENTIALS_FILE");

        // The SDK also reads the profile in a type initializer, where a failure would last until a restart.
        new CredentialProfileStoreChain().TryGetProfile(
            DefaultAWSCredentialsIdentityResolver.GetProfileName(), out CredentialProfile? profile);

        // The SDK does not read AWS_DEFAULT_REGION, and its STS client needs a region too.
        string? region = Variable("AWS_REGION") ?? Variable("AWS_DEFAULT_REGION");
        if (region is not null && FallbackRegionFactory.GetRegionEndpoint(includeInstanceMetadata: false) is null)
            AWSConfigs.AWSRegion = region;

        MetadataProxyBypass.Install(
            Variable("AWS_EC2_METADATA_SERVICE_ENDPOINT"), Variable("AWS_CONTAINER_CREDENTIALS_FULL_URI"));
        return region ?? profile?.Region?.SystemName;
    }

    private static string? Variable(string name) =>
        Environment.GetEnvironmentVariable(name)?.Trim() is { Length: > 0 } value ? value : null;
}
