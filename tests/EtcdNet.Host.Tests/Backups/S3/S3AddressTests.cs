using Amazon.Runtime.Endpoints;
using Amazon.S3;
using Amazon.S3.Model;
using EtcdNet.Operations.Backups;
using EtcdNet.Operations.Backups.S3;

namespace EtcdNet.Host.Tests.Backups.S3;

/// <summary>Computes addresses; sends no requests.</summary>
public sealed class S3AddressTests
{
    [Theory]
    [InlineData("eu-central-1", "backups", "", "https://backups.s3.eu-central-1.amazonaws.com")]
    [InlineData("us-east-1", "old.backups", "", "https://s3.us-east-1.amazonaws.com/old.backups")]
    [InlineData("us-east-1", "Old_backups", "", "https://s3.us-east-1.amazonaws.com/Old_backups")]
    [InlineData("cn-north-1", "backups", "", "https://backups.s3.cn-north-1.amazonaws.com.cn")]
    [InlineData("us-east-1", "backups", "https://minio.example.com:9000/", "https://minio.example.com:9000/backups")]
    [InlineData("auto", "backups", "https://example.com/s3", "https://example.com/s3/backups")]
    public void A_bucket_is_where_the_AWS_tools_look_for_it(
        string region, string bucket, string endpoint, string url) =>
        Assert.Equal(url, Url(new S3Options(bucket, "", endpoint, region)));

    [Theory]
    [InlineData("virtual", "https://store.example.com:9000", "https://backups.store.example.com:9000")]
    [InlineData("path", "https://store.example.com:9000", "https://store.example.com:9000/backups")]
    [InlineData("", "https://backups.example.com", "https://backups.example.com/backups")]
    [InlineData("path", "", "https://s3.eu-west-1.amazonaws.com/backups")]
    public void The_addressing_can_be_chosen(string addressing, string endpoint, string url) =>
        Assert.Equal(url, Url(new S3Options("backups", "", endpoint, "eu-west-1") { Addressing = addressing }));

    private static string Url(S3Options options)
    {
        AmazonS3Config config = S3Connection.CreateConfig(options, options.Region);
        var request = new ServiceOperationEndpointParameters(new ListObjectsV2Request { BucketName = options.Bucket });
        return config.DetermineServiceOperationEndpoint(request).URL.TrimEnd('/');
    }
}
