using System.Text.Json;
using System.Text.Json.Serialization;
using Amazon.Runtime;

namespace EtcdNet.Hosting.Backups.S3;

/// <summary>
/// Container credentials whose authorization token may end with a newline. The SDK rejects CRLF. The base class
/// validates the endpoint, and sends the request if the token needs no trimming.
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

    /// <summary>Must match the endpoint that the base class has validated but does not expose.</summary>
    private static Uri Endpoint() =>
        Environment.GetEnvironmentVariable("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI") is { Length: > 0 } path
            ? new UriBuilder("169.254.170.2") { Path = path }.Uri
            : new Uri(Environment.GetEnvironmentVariable("AWS_CONTAINER_CREDENTIALS_FULL_URI")!);

    [JsonSerializable(typeof(SecurityCredentials))]
    private sealed partial class Json : JsonSerializerContext;
}
