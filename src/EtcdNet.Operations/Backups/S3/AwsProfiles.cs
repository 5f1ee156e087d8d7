using System.Diagnostics.CodeAnalysis;
using Amazon;
using Amazon.Runtime;
using Amazon.Runtime.CredentialManagement;
using Amazon.Runtime.Credentials;

namespace EtcdNet.Operations.Backups.S3;

/// <summary>
/// Reads AWS profiles with the SDK. If a profile has several kinds of credentials, static keys are preferred, then
/// <c>credential_process</c>. The SDK alone would skip such a profile and continue with the identity of the container
/// or instance.
/// </summary>
/// <param name="configFile">
/// The config file. It is also read as a credentials file, because the SDK ignores it if it was missing at first, and
/// ignores its headings of the form <c>[NAME]</c>.
/// </param>
internal sealed class AwsProfiles(string configFile) : ICredentialProfileSource
{
    /// <summary>The profile that <c>AWS_PROFILE</c> names, or the default one; null if it does not exist.</summary>
    public CredentialProfile? Selected() =>
        TryGetProfile(DefaultAWSCredentialsIdentityResolver.GetProfileName(), out var profile) ? profile : null;

    /// <summary>The credential provider of the selected profile; null if the profile configures none.</summary>
    public AWSCredentials? Credentials() => Selected() is { CanCreateAWSCredentials: true } profile
        ? AWSCredentialsFactory.GetAWSCredentials(profile, this, nonCallbackOnly: true)
        : null;

    /// <inheritdoc/>
    public bool TryGetProfile(string profileName, [NotNullWhen(true)] out CredentialProfile? profile)
    {
        profile = Read(new CredentialProfileStoreChain(), profileName);
        if (profile is not { CanCreateAWSCredentials: true, Region: not null }
            && Read(new SharedCredentialsFile(configFile), profileName) is { } other)
        {
            RegionEndpoint? region = profile?.Region ?? other.Region;
            profile = profile is { CanCreateAWSCredentials: true } ? profile : other;
            profile.Region = region;
        }
        return profile is not null;
    }

    private static CredentialProfile? Read(ICredentialProfileSource source, string name)
    {
        if (!source.TryGetProfile(name, out CredentialProfile profile))
            return null;
        CredentialProfileOptions? preferred = profile.Options switch
        {
            { AccessKey.Length: > 0, SecretKey.Length: > 0 } keys =>
                new() { AccessKey = keys.AccessKey, SecretKey = keys.SecretKey, Token = keys.Token },
            { CredentialProcess: { Length: > 0 } command } => new() { CredentialProcess = command },
            _ => null,
        };
        return preferred is null ? profile : new CredentialProfile(name, preferred) { Region = profile.Region };
    }
}
