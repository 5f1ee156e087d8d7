using System.Diagnostics.CodeAnalysis;
using Amazon.Runtime;
using Amazon.Runtime.CredentialManagement;
using Amazon.Runtime.Credentials;
using Amazon.SecurityToken;
using Amazon.SSO;
using Amazon.SSOOIDC;

namespace EtcdNet.Operations.Backups.S3;

/// <summary>Runs the SDK's credential chain with a time limit and cancellation, which the SDK does not offer.</summary>
/// <param name="resolve">Selects a credential provider; may block.</param>
/// <param name="time">The clock.</param>
internal sealed class AwsCredentialSource(Func<AWSCredentials> resolve, TimeProvider time) : AWSCredentials
{
    private const DynamicallyAccessedMemberTypes Constructors = DynamicallyAccessedMemberTypes.PublicConstructors;

    private static readonly TimeSpan s_lookupTimeout = TimeSpan.FromMinutes(1);

    /// <summary>How long requests share a hung lookup. The SDK cannot stop it, so new ones would accumulate.</summary>
    private static readonly TimeSpan s_sharingLimit = TimeSpan.FromMinutes(15);

    /// <summary>
    /// Static keys are read again after this time, because the SDK does not notice when a Kubernetes secret is updated.
    /// </summary>
    private static readonly TimeSpan s_staticKeyLifetime = TimeSpan.FromMinutes(1);

    private readonly Lock _lock = new();
    private (Task<Lookup>? Task, long StartedAt) _pending;
    private volatile Lookup? _last;
    private volatile ImmutableCredentials? _current;

    /// <summary>The secrets that requests are signed with, for removal from error messages.</summary>
    public string?[] Secrets => _current is { } current ? [current.SecretKey, current.Token] : [];

    /// <summary>Selects a provider in the order of the SDK's default chain.</summary>
    /// <remarks>
    /// The SDK creates the STS and SSO clients by reflection, so the native build must keep their constructors.
    /// <c>GlobalRuntimeDependencyRegistry</c> is not an alternative: it does not pass on a role's source credentials.
    /// </remarks>
    [DynamicDependency(Constructors, typeof(AmazonSecurityTokenServiceClient))]
    [DynamicDependency(Constructors, typeof(AmazonSecurityTokenServiceConfig))]
    [DynamicDependency(Constructors, typeof(AmazonSSOClient))]
    [DynamicDependency(Constructors, typeof(AmazonSSOConfig))]
    [DynamicDependency(Constructors, typeof(AmazonSSOOIDCClient))]
    [DynamicDependency(Constructors, typeof(AmazonSSOOIDCConfig))]
    public static AWSCredentials ResolveDefault()
    {
        bool usesProfile = !AwsEnvironment.HasKeys && !AwsEnvironment.HasWebIdentity;
        if (usesProfile && AwsEnvironment.Profiles.Credentials() is { } fromProfile)
            return fromProfile;
        using var chain = new DefaultAWSCredentialsIdentityResolver();
        try
        {
            return chain.ResolveIdentity(clientConfig: null);
        }
        catch (ProfileNotFoundException) when (AwsEnvironment.Profiles.Selected() is not null)
        {
            // The profile has no credentials and a heading that the SDK ignores. Continue with the rest of the chain.
            return AwsEnvironment.HasContainer
                ? new GenericContainerCredentials()
                : new InstanceProfileAWSCredentials();
        }
    }

    /// <summary>Returns the credentials of the last successful <see cref="RefreshAsync"/>, without blocking.</summary>
    public override ImmutableCredentials GetCredentials() =>
        _current ?? throw new InvalidOperationException("the AWS credentials have not been loaded");

    /// <summary>Loads the credentials for the next request. The SDK's providers cache temporary ones.</summary>
    /// <exception cref="IOException">There are no credentials, or the lookup timed out.</exception>
    public async Task RefreshAsync(CancellationToken cancellation)
    {
        try
        {
            Lookup found = await StartLookup().WaitAsync(s_lookupTimeout, time, cancellation).ConfigureAwait(false);
            (_last, _current) = (found, found.Credentials);
        }
        catch (Exception error) when (!cancellation.IsCancellationRequested)
        {
            _last = null;
            throw new IOException($"no AWS credentials: {AwsErrors.Describe(error, Secrets)}");
        }
    }

    /// <summary>Makes the next request read static keys again, because they may have been replaced.</summary>
    public void ForgetStaticKeys()
    {
        if (_last is { Provider: not RefreshingAWSCredentials })
            _last = null;
    }

    private Task<Lookup> StartLookup()
    {
        lock (_lock)
        {
            if (_pending.Task is { IsCompleted: false } && time.GetElapsedTime(_pending.StartedAt) < s_sharingLimit)
                return _pending.Task;
            // The SDK blocks while it waits for the metadata service, which must not occupy the thread pool.
            _pending.StartedAt = time.GetTimestamp();
            return _pending.Task = Task.Factory
                .StartNew(LookUpAsync, default, TaskCreationOptions.LongRunning, TaskScheduler.Default).Unwrap();
        }
    }

    private async Task<Lookup> LookUpAsync()
    {
        (AWSCredentials provider, long resolvedAt) = _last is { } last && IsReusable(last)
            ? (last.Provider, last.ResolvedAt)
            : (resolve(), time.GetTimestamp());
        ImmutableCredentials found = await provider.GetCredentialsAsync().ConfigureAwait(false);
        // Trim the keys, because an environment variable that was filled from a file often ends with a newline.
        var trimmed = new ImmutableCredentials(found.AccessKey.Trim(), found.SecretKey.Trim(), found.Token?.Trim());
        return new Lookup(provider, resolvedAt, trimmed);
    }

    private bool IsReusable(Lookup lookup) =>
        lookup.Provider is RefreshingAWSCredentials || time.GetElapsedTime(lookup.ResolvedAt) < s_staticKeyLifetime;

    private sealed record Lookup(AWSCredentials Provider, long ResolvedAt, ImmutableCredentials Credentials);
}
