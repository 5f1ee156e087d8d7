using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.V2;

/// <summary>Sets up v2 users on a server, and sends requests as them.</summary>
internal static class V2AuthScenario
{
    public const string Root = "root:r";
    public const string Ann = "ann:a";
    public const string AppPatterns = """{"kv":{"read":["/app/*"],"write":["/app/*"]}}""";

    public static Task<ServerProcess> StartAsync(params string[] flags) => ServerProcess.StartAsync(
        ServerTarget.EtcdNet, null, ["--enable-v2", "--unsafe-no-fsync", "--bcrypt-cost=4", .. flags]);

    /// <summary>Enables v2 authentication with a user who can access only /app/*.</summary>
    public static async Task RestrictAsync(V2Connection v2)
    {
        await ExpectAsync(v2, 201, null, """PUT /v2/auth/users/root {"user":"root","password":"r"}""");
        await ExpectAsync(v2, 201, null, $$"""PUT /v2/auth/roles/app {"role":"app","permissions":{{AppPatterns}}}""");
        await ExpectAsync(v2, 200, null, """PUT /v2/auth/users/ann {"user":"ann","password":"a","roles":["app"]}""");
        await ExpectAsync(v2, 200, null, "PUT /v2/auth/enable");
    }

    /// <summary>Parses a method, a target and an optional JSON body.</summary>
    public static V2Call Call(string? credentials, string line)
    {
        var parts = line.Split(' ', 3);
        return new(parts[0], parts[1], parts.ElementAtOrDefault(2), "application/json") { Credentials = credentials };
    }

    public static async Task ExpectAsync(V2Connection v2, int status, string? credentials, string line)
    {
        var reply = await v2.SendAsync(Call(credentials, line));
        Assert.True(reply.Status == status, $"{credentials} {line}: {reply.Status} {reply.Body}");
    }
}
