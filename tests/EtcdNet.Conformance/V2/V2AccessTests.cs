using EtcdNet.Testing.Processes;
using static EtcdNet.Conformance.V2.V2AuthScenario;

namespace EtcdNet.Conformance.V2;

/// <summary>Tests the access checks that etcd does not have.</summary>
public sealed class V2AccessTests
{
    [Fact]
    public async Task Waits_and_streams_end_when_their_permission_is_revoked()
    {
        await using var server = await StartAsync();
        using var v2 = new V2Connection(server);
        await RestrictAsync(v2);
        using var stream = await v2.OpenAsync(Call(Ann, "GET /v2/keys/app/k?wait=true&stream=true"));
        using var permitted = await v2.OpenAsync(Call(Ann, "GET /v2/keys/app/j?wait=true"));
        using var wait = await v2.OpenAsync(Call(Ann, "GET /v2/keys/app/k?wait=true"));
        await ExpectAsync(v2, 201, Root, "PUT /v2/keys/app/j?value=public");
        Assert.Contains("public", (await V2Connection.ReadAsync(permitted)).Body, StringComparison.Ordinal);

        await ExpectAsync(v2, 200, Root, $$"""PUT /v2/auth/roles/app {"role":"app","revoke":{{AppPatterns}}}""");
        await ExpectAsync(v2, 201, Root, "PUT /v2/keys/app/k?value=secret");

        Assert.Empty((await V2Connection.ReadAsync(stream)).Body);
        Assert.Empty((await V2Connection.ReadAsync(wait)).Body);
        await ExpectAsync(v2, 401, Ann, "GET /v2/keys/app/k?quorum=true");
    }

    [Fact]
    public async Task A_wait_survives_another_callers_wrong_password_but_not_a_password_change()
    {
        await using var server = await StartAsync();
        using var v2 = new V2Connection(server);
        await RestrictAsync(v2);
        using var before = await v2.OpenAsync(Call(Ann, "GET /v2/keys/app/j?wait=true"));
        using var after = await v2.OpenAsync(Call(Ann, "GET /v2/keys/app/k?wait=true"));

        await ExpectAsync(v2, 401, "ann:wrong", "GET /v2/keys/app/j");
        await ExpectAsync(v2, 201, Root, "PUT /v2/keys/app/j?value=public");
        Assert.Contains("public", (await V2Connection.ReadAsync(before)).Body, StringComparison.Ordinal);

        await ExpectAsync(v2, 200, Root, """PUT /v2/auth/users/ann {"user":"ann","password":"new"}""");
        await ExpectAsync(v2, 201, Root, "PUT /v2/keys/app/k?value=secret");
        Assert.Empty((await V2Connection.ReadAsync(after)).Body);
    }

    [Fact]
    public async Task A_trailing_slash_reaches_a_directory_but_not_a_plain_key()
    {
        await using var server = await StartAsync();
        using var v2 = new V2Connection(server);
        await RestrictAsync(v2);
        await ExpectAsync(v2, 401, Ann, "PUT /v2/keys/app/?value=1");
        using var wait = await v2.OpenAsync(Call(Ann, "GET /v2/keys/app/?wait=true"));
        await ExpectAsync(v2, 201, Root, "PUT /v2/keys/app?value=secret");

        Assert.Empty((await V2Connection.ReadAsync(wait)).Body);
        await ExpectAsync(v2, 401, Ann, "GET /v2/keys/app/");
        await ExpectAsync(v2, 401, Ann, "GET /v2/keys/app/?quorum=true");
        await ExpectAsync(v2, 401, Ann, "PUT /v2/keys/app/?dir=true&prevValue=guess");
        await ExpectAsync(v2, 401, Ann, "PUT /v2/keys/app/?dir=true&prevExist=true");
        await ExpectAsync(v2, 412, Ann, "PUT /v2/keys/app/?dir=true");
        await ExpectAsync(v2, 401, Ann, "DELETE /v2/keys/app/?recursive=true");
        await ExpectAsync(v2, 200, Root, "DELETE /v2/keys/app/?prevValue=secret");

        await ExpectAsync(v2, 201, Ann, "PUT /v2/keys/app/?dir=true");
        await ExpectAsync(v2, 201, Ann, "POST /v2/keys/app/?value=1");
        await ExpectAsync(v2, 200, Ann, "GET /v2/keys/app/?recursive=true&quorum=true");
        await ExpectAsync(v2, 200, Ann, "DELETE /v2/keys/app/?recursive=true");
    }

    [Fact]
    public async Task With_v3_authentication_member_changes_need_root_and_startup_warns()
    {
        const string Warning = "v3 authentication does not protect the v2 API";
        await using var server = await StartAsync();
        using var v2 = new V2Connection(server);
        await ExpectAsync(v2, 200, null, """POST /v3/auth/user/add {"name":"root","password":"r"}""");
        await ExpectAsync(v2, 200, null, """POST /v3/auth/user/add {"name":"ann","password":"a"}""");
        await ExpectAsync(v2, 200, null, """POST /v3/auth/role/add {"name":"root"}""");
        await ExpectAsync(v2, 200, null, """POST /v3/auth/user/grant {"user":"root","role":"root"}""");
        await ExpectAsync(v2, 200, null, "POST /v3/auth/enable {}");
        var id = (string?)(await v2.GetAsync("/v2/members")).Json["members"]![0]!["id"];
        var urls = $$"""{"peerURLs":["{{server.PeerUrl}}"]}""";

        foreach (var credentials in new[] { null, Ann, "root:wrong" })
        {
            await ExpectAsync(v2, 401, credentials, $"POST /v2/members {urls}");
            await ExpectAsync(v2, 401, credentials, $"PUT /v2/members/{id} {urls}");
            await ExpectAsync(v2, 401, credentials, "DELETE /v2/members/1");
        }
        await ExpectAsync(v2, 409, Root, $"POST /v2/members {urls}");
        await ExpectAsync(v2, 404, Root, "DELETE /v2/members/1");

        await server.TerminateAsync();
        Assert.DoesNotContain(Warning, server.Log, StringComparison.Ordinal);
        await server.StartAsync();
        await Deadline.UntilAsync(
            () => Task.FromResult(server.Log.Contains(Warning, StringComparison.Ordinal)), V2Connection.Limit);
    }
}
