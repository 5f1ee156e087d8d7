using System.Text.Json;

namespace EtcdNet.Conformance.Authentication;

/// <summary>Manages users through the JSON gateway. Each user's password equals its name.</summary>
internal static class HttpUsers
{
    /// <summary>Creates users, grants root its role and enables authentication.</summary>
    public static async Task EnableAsync(HttpClient http, params string[] others)
    {
        foreach (var user in (string[])["root", .. others])
            await PostAsync(http, "user/add", $$"""{"name":"{{user}}","password":"{{user}}"}""");
        await PostAsync(http, "role/add", """{"name":"root"}""");
        await PostAsync(http, "user/grant", """{"user":"root","role":"root"}""");
        await PostAsync(http, "enable", "{}");
    }

    /// <summary>Authenticates a user and returns the token.</summary>
    public static async Task<string> TokenAsync(HttpClient http, string user) =>
        (await PostAsync(http, "authenticate", $$"""{"name":"{{user}}","password":"{{user}}"}""")).GetProperty("token").GetString()!;

    private static async Task<JsonElement> PostAsync(HttpClient http, string path, string json)
    {
        using var answer = await http.PostAsync($"/v3/auth/{path}", new StringContent(json));
        answer.EnsureSuccessStatusCode();
        return JsonElement.Parse(await answer.Content.ReadAsStringAsync());
    }
}
