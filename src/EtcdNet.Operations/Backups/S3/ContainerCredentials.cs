using System.Text.Json;
using System.Text.Json.Serialization;
using Amazon.Runtime;

namespace EtcdNet.Operations.Backups.S3;

/// <summary>
/// Container credentials that accept an authorization token with a trailing newline, which the SDK rejects if it is
/// CRLF. The base class validates the endpoint. It also sends the request, unless the token needs trimming.
/// </summary>
internal sealed partial class ContainerCredentials : GenericContainerCredentials
{
    /// <inheritdoc/>
    protected override async Task<CredentialsRefreshState> GenerateNewCredentialsAsync()
    {
        // Read the token file on every refresh, because it is replaced while the container runs.
        string? token = AwsEnvironment.Variable("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE") is { } file
            ? await File.ReadAllTextAsync(file).ConfigureAwait(false)
            : Environment.GetEnvironmentVariable("AWS_CONTAINER_AUTHORIZATION_TOKEN");
        if (token is null || token == token.Trim())
            return await base.GenerateNewCredentialsAsync().ConfigureAwait(false);
        try
        {
            SecurityCredentials issued = await GetObjectFromResponseAsync<SecurityCredentials, Json>(
                Endpoint(), proxy: null, new() { ["Authorization"] = token.Trim() }).ConfigureAwait(false);
            return new(
                new ImmutableCredentials(issued.AccessKeyId, issued.SecretAccessKey, issued.Token), issued.Expiration);
        }
        catch (JsonException)
        {
            throw new IOException("the container's credential service returned malformed JSON");
        }
    }

    /// <summary>
    /// Returns the URL of the credential service. It must be the same URL that the base class has validated but does
    /// not expose.
    /// </summary>
    private static Uri Endpoint() =>
        Environment.GetEnvironmentVariable("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI") is { Length: > 0 } path
            ? new UriBuilder("169.254.170.2") { Path = path }.Uri
            : new Uri(Environment.GetEnvironmentVariable("AWS_CONTAINER_CREDENTIALS_FULL_URI")!);

    [JsonSerializable(typeof(SecurityCredentials))]
    private sealed partial class Json : JsonSerializerContext;
}
