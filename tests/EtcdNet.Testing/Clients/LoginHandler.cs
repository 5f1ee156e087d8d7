using EtcdNet.Protocol.Etcdserverpb;

namespace EtcdNet.Testing.Clients;

/// <summary>Gets a new token for each call, because a member that installs a snapshot forgets its tokens.</summary>
internal sealed class LoginHandler(HttpMessageHandler inner, AuthenticateRequest login) : DelegatingHandler(inner)
{
    protected override async Task<HttpResponseMessage> SendAsync(
        HttpRequestMessage request, CancellationToken cancellationToken)
    {
        using HttpRequestMessage first = GrpcTestClient.NewRequest(
            $"{new Uri(request.RequestUri!, "/etcdserverpb.Auth/Authenticate")}",
            new ByteArrayContent(GrpcFrames.Encode(login)), null);
        using HttpResponseMessage response = await base.SendAsync(first, cancellationToken);
        await using Stream body = await response.Content.ReadAsStreamAsync(cancellationToken);
        byte[] message = await GrpcFrames.ReadAsync(body, cancellationToken)
            ?? throw new HttpRequestException("the login failed");
        request.Headers.Add("token", AuthenticateResponse.Parser.ParseFrom(message).Token);
        return await base.SendAsync(request, cancellationToken);
    }
}
