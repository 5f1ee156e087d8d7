using EtcdNet.Api.Gateway;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Transport;
using Microsoft.AspNetCore.Http;

namespace EtcdNet.Host.Tests.Http.Gateway;

public sealed class GatewayTableTests
{
    [Fact]
    public void A_method_is_found_by_all_its_paths_and_a_shared_path_is_an_error()
    {
        GrpcMethod revoke = Method("/etcdserverpb.Lease/LeaseRevoke").At("/v3/lease/revoke", "/v3/kv/lease/revoke");
        var routes = JsonGateway.RoutesOf([revoke, Method("/grpc.health.v1.Health/Check")]);
        Assert.Equal(["/v3/kv/lease/revoke", "/v3/lease/revoke"], routes.Keys.Order(StringComparer.Ordinal));
        Assert.All(routes.Values, method => Assert.Same(revoke, method));
        Assert.Throws<ArgumentException>(() => JsonGateway.RoutesOf([revoke, Method("/a.B/C").At("/v3/lease/revoke")]));
    }

    [Fact]
    public void Tokens_and_metadata_reach_the_service_and_other_headers_do_not()
    {
        var headers = new HeaderDictionary
        {
            ["Authorization"] = "token.7",
            ["Grpc-Metadata-hasleader"] = "true",
            ["Cookie"] = "secret",
            ["token"] = "not by this name",
        };
        HeaderDictionary metadata = GatewayMetadata.Of(headers);
        Assert.Equal(
            ["authorization", "hasleader"],
            metadata.Keys.Select(key => key.ToLowerInvariant()).Order(StringComparer.Ordinal));
        Assert.Equal("token.7", metadata["authorization"].ToString());
        Assert.Equal("true", metadata["hasleader"].ToString());
    }

    [Theory]
    [InlineData("3S", 3)]
    [InlineData("2M", 120)]
    public void A_deadline_is_read(string text, int seconds) =>
        Assert.Equal(
            TimeSpan.FromSeconds(seconds), GatewayMetadata.Timeout(new HeaderDictionary { ["Grpc-Timeout"] = text }));

    [Theory]
    [InlineData(GrpcStatus.OK, 200)]
    [InlineData(GrpcStatus.Canceled, 499)]
    [InlineData(GrpcStatus.Unknown, 500)]
    [InlineData(GrpcStatus.InvalidArgument, 400)]
    [InlineData(GrpcStatus.DeadlineExceeded, 504)]
    [InlineData(GrpcStatus.NotFound, 404)]
    [InlineData(GrpcStatus.AlreadyExists, 409)]
    [InlineData(GrpcStatus.PermissionDenied, 403)]
    [InlineData(GrpcStatus.ResourceExhausted, 429)]
    [InlineData(GrpcStatus.FailedPrecondition, 400)]
    [InlineData(GrpcStatus.Aborted, 409)]
    [InlineData(GrpcStatus.OutOfRange, 400)]
    [InlineData(GrpcStatus.Unimplemented, 501)]
    [InlineData(GrpcStatus.Internal, 500)]
    [InlineData(GrpcStatus.Unavailable, 503)]
    [InlineData(GrpcStatus.DataLoss, 500)]
    [InlineData(GrpcStatus.Unauthenticated, 401)]
    public void Codes_are_statuses(GrpcStatus code, int status) => Assert.Equal(status, GatewayStatus.Of(code));

    private static GrpcMethod Method(string path) =>
        GrpcMethod.Unary<RangeRequest, RangeResponse>(
            path, RangeRequest.Parser, (_, _) => new ValueTask<RangeResponse>(new RangeResponse()));
}
