using System.Diagnostics;
using System.Net.WebSockets;
using System.Text.Json;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.WebConsole;

/// <summary>
/// One tab of the installed Firefox, driven with WebDriver BiDi. Playwright needs commands that Firefox ESR lacks.
/// </summary>
internal sealed class Firefox : IAsyncDisposable
{
    // Remote control already turns off updates and telemetry. These turn off the other background requests.
    private const string Preferences = """
        user_pref("network.dns.disabled", true);
        user_pref("network.proxy.type", 0);
        user_pref("network.trr.mode", 5);
        user_pref("network.captive-portal-service.enabled", false);
        user_pref("network.connectivity-service.enabled", false);
        user_pref("dom.push.connection.enabled", false);
        user_pref("app.normandy.enabled", false);
        user_pref("browser.region.network.url", "");
        user_pref("services.settings.server", "data:,#remote-settings-dummy/v1");
        """;

    private readonly string _program = Require.Program("firefox-esr");
    private readonly TempDirectory _profile = new();
    private ClientWebSocket _socket = new();
    private Command? _process;
    private string? _context;
    private int _commands;

    /// <summary>Starts the browser and opens a page.</summary>
    public async Task OpenAsync(Uri url)
    {
        int port = FreePorts.Take(1)[0];
        await File.WriteAllTextAsync(_profile.At("user.js"), Preferences);
        _process = Command.Start(
            _program, ["--headless", "--no-remote", "--profile", _profile.Path, $"--remote-debugging-port={port}"],
            new Dictionary<string, string> { ["HOME"] = _profile.Path, ["MOZ_CRASHREPORTER_DISABLE"] = "1" });
        await Deadline.UntilAsync(() => TryConnectAsync(port), ConsoleScenario.Limit, "the port of Firefox");
        await SendAsync("session.new", new { capabilities = new { } });
        _context = (await SendAsync("browsingContext.create", new { type = "tab" })).GetProperty("context").GetString();
        await SendAsync("browsingContext.navigate", new { context = _context, url, wait = "complete" });
    }

    /// <summary>Evaluates a script expression until it is truthy.</summary>
    public Task UntilAsync(string expression) => Deadline.UntilAsync(async () =>
    {
        JsonElement outcome = await SendAsync(
            "script.evaluate",
            new { expression = $"Boolean({expression})", target = new { context = _context }, awaitPromise = false });
        Assert.True(outcome.TryGetProperty("result", out JsonElement result), $"{outcome}");
        return result.GetProperty("value").GetBoolean();
    }, ConsoleScenario.Limit, expression);

    /// <summary>Waits for a visible button and presses it.</summary>
    public Task PressAsync(string label) => UntilAsync($"""
        [...document.querySelectorAll('button')]
          .filter(button => button.textContent === '{label}' && button.checkVisibility())
          .some(button => (button.click(), true))
        """);

    /// <summary>Types into the focused element with the keyboard.</summary>
    public Task TypeAsync(string text)
    {
        const string Enter = "\ue006";
        var actions = text.EnumerateRunes().Select(static rune => rune.Value == '\n' ? Enter : rune.ToString())
            .SelectMany(static value => new[] { new { type = "keyDown", value }, new { type = "keyUp", value } });
        return SendAsync(
            "input.performActions",
            new { context = _context, actions = new[] { new { type = "key", id = "keyboard", actions } } });
    }

    public async ValueTask DisposeAsync()
    {
        if (_process is { HasExited: false })
        {
            // Its child processes also write to the profile.
            using var browser = Process.GetProcessById(_process.Id);
            browser.Kill(entireProcessTree: true);
        }
        if (_process is not null)
            await _process.DisposeAsync();
        _socket.Dispose();
        _profile.Dispose();
    }

    private async Task<bool> TryConnectAsync(int port)
    {
        _socket.Dispose();
        _socket = new() { Options = { Proxy = null } };
        try
        {
            await _socket.ConnectAsync(new Uri($"ws://127.0.0.1:{port}/session"), CancellationToken.None);
            return true;
        }
        catch (WebSocketException) when (!_process!.HasExited)
        {
            return false;
        }
    }

    // No events are subscribed, so the next message is the response.
    private async Task<JsonElement> SendAsync(string method, object @params)
    {
        using var limit = new CancellationTokenSource(ConsoleScenario.Limit);
        byte[] command = JsonSerializer.SerializeToUtf8Bytes(new { id = ++_commands, method, @params });
        await _socket.SendAsync(command, WebSocketMessageType.Text, endOfMessage: true, limit.Token);
        await using Stream message = WebSocketStream.CreateReadableMessageStream(_socket);
        var response = await JsonSerializer.DeserializeAsync<JsonElement>(message, cancellationToken: limit.Token);
        Assert.True(response.TryGetProperty("result", out JsonElement result), $"{method}: {response}");
        return result;
    }
}
