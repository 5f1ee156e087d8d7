using EtcdNet.Protocol;
using Grpc.Core;

namespace EtcdNet.Host.Tests.Rpc;

public sealed class StatusNameTests
{
    [Fact]
    public void The_codes_of_the_transport_convert_to_the_names_that_etcd_prints() =>
        Assert.All(Enum.GetValues<StatusCode>(), static code => Assert.Equal(
            code == StatusCode.Cancelled ? "Canceled" : code.ToString(), ((GrpcStatus)code).ToString()));
}
