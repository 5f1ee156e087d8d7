using System.Text;
using EtcdNet.Protocol.Wire;

namespace EtcdNet.Cli.Commands;

/// <summary>Prompts for a password without echoing it.</summary>
internal static class PasswordPrompt
{
    /// <summary>Reads the password from the console, or from the first line of redirected input.</summary>
    public static string Ask(CommandTerminal terminal, string prompt = "Password: ")
    {
        if (Console.IsInputRedirected)
            return terminal.RawInput is { } input ? ReadLine(input) : terminal.Input.ReadLine() ?? "";
        terminal.Error.Write(prompt);
        var typed = new StringBuilder();
        for (ConsoleKeyInfo key = Console.ReadKey(intercept: true); key.Key != ConsoleKey.Enter; key = Console.ReadKey(intercept: true))
        {
            if (key.Key != ConsoleKey.Backspace)
                typed.Append(key.KeyChar);
            else if (typed.Length > 0)
                typed.Length--;
        }
        terminal.Error.WriteLine();
        return ArgumentEncoding.Credential(typed.ToString(), terminal);
    }

    // Reads without a buffer, so that the following lines remain for the next command of a script.
    private static string ReadLine(Stream input)
    {
        var line = new List<byte>();
        while (input.ReadByte() is >= 0 and not '\n' and var next)
            line.Add((byte)next);
        return RawText.Of([.. line]).TrimStart('\uFEFF').TrimEnd('\r');
    }
}
