using System.Text;
using System.Text.Json;
using EtcdNet.Api.V2;
using Microsoft.AspNetCore.Http;

namespace EtcdNet.Host.Tests.Http;

public sealed class V2RequestTests
{
    [Theory]
    [InlineData("value=%zz", 210, "invalid URL escape \"%zz\"")]
    [InlineData("value=%&a;b", 210, "invalid semicolon separator in query")]
    [InlineData("dir=x&prevIndex=", 203, "invalid value for \"prevIndex\"")]
    [InlineData("ttl=-1", 202, "invalid value for \"ttl\"")]
    [InlineData("prevExist=yes", 209, "invalid value for prevExist")]
    [InlineData("prevValue", 201, "\"prevValue\" cannot be empty")]
    [InlineData("refresh=true&ttl=", 212, "No TTL value set")]
    public void Invalid_parameters_have_the_error_of_etcd(string query, int code, string cause)
    {
        var error = Assert.Throws<V2FormException>(
            () => KeyRequestParser.Parse("PUT", "/a", Form(query), DateTimeOffset.UnixEpoch));
        Assert.Equal((code, cause), (error.Code, error.Message));
    }

    [Theory]
    [InlineData("/v2/keys/a%2Fb+c?x=/../", "/v2/keys/a/b+c")]
    [InlineData("http://127.0.0.1/v2/keys/%252F", "/v2/keys/%2F")]
    [InlineData("/v2/keys/%2e%2e%2f2", null)]
    [InlineData("/v2/keys/%2", null)]
    public void Paths_are_decoded_once_and_must_be_canonical(string target, string? expected) =>
        Assert.Equal(expected, V2Endpoints.DecodePath(target));

    [Fact]
    public void The_first_value_survives_form_decoding_and_json_encoding()
    {
        string[] alphabet = ["a", " ", "+", "%", "&", ";", "=", "\"", "\\", "\0", "\n", "<", "\u2028", "\U0001F600"];
        var random = new Random(36);
        for (int round = 0; round < 500; round++)
        {
            string value = string.Concat(random.GetItems(alphabet, random.Next(200)));
            V2Form form = Form($"value={Uri.EscapeDataString(value)}&value=second");
            using var json = JsonDocument.Parse(new StringBuilder().AppendQuoted(form["value"]).ToString());
            Assert.Equal(value, json.RootElement.GetString());
        }
    }

    [Theory]
    [InlineData("value=%FF", "\uFFFD")]
    [InlineData("value=%E2%82", "\uFFFD\uFFFD")]
    [InlineData("value=a%00b", "a\0b")]
    [InlineData("Value=x&value=y", "y")]
    public void Unusual_bytes_keep_their_stored_form(string query, string stored) =>
        Assert.Equal(stored, Form(query)["value"]);

    [Theory]
    [InlineData("Application/X-WWW-Form-URLEncoded ; charset=", "v")]
    [InlineData(null, "ignored")]
    [InlineData("text", "ignored")]
    [InlineData("multipart/form-data; boundary=b", "ignored")]
    [InlineData("; charset=utf-8", "error 210")]
    [InlineData("application/", "error 210")]
    [InlineData("application / x-www-form-urlencoded", "error 210")]
    [InlineData("application/x-www-form-urlencoded, text/plain", "error 210")]
    public async Task The_content_type_decides_whether_the_body_is_read(string? type, string outcome)
    {
        using var body = new MemoryStream("value=v"u8.ToArray());
        DefaultHttpContext context = new() { Request = { Method = "PUT", ContentType = type, Body = body } };
        try
        {
            Assert.Equal(outcome, (await V2Form.ReadAsync(context, bodyBytesMax: 100))["value"] ?? "ignored");
        }
        catch (V2FormException error)
        {
            Assert.Equal(outcome, $"error {error.Code}");
        }
    }

    private static V2Form Form(string query)
    {
        var form = new V2Form();
        form.Add(Encoding.UTF8.GetBytes(query));
        return form;
    }
}
