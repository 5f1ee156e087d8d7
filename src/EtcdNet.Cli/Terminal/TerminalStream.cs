using System.Text;
using EtcdNet.Platform;
using EtcdNet.Runtime;
using Spectre.Console;

namespace EtcdNet.Cli.Terminal;

/// <summary>An output stream of a command, with the properties of the terminal that it is connected to.</summary>
/// <param name="Writer">The stream.</param>
/// <param name="IsTerminal">Whether the stream is a terminal instead of a pipe or file.</param>
/// <param name="Width">The number of columns of the terminal.</param>
/// <param name="HasColor">Whether to use colours.</param>
internal sealed record TerminalStream(
    TextWriter Writer, bool IsTerminal = false, int Width = TerminalStream.DefaultWidth, bool HasColor = false)
{
    private const int DefaultWidth = 80;
    private const int DefaultHeight = 24;

    /// <summary>Whether the terminal understands only plain text, so that the cursor cannot be moved.</summary>
    public bool IsDumb { get; init; }

    /// <summary>Describes a standard stream of this process. <c>NO_COLOR</c> and <c>TERM=dumb</c> apply.</summary>
    public static TerminalStream Detect(
        TextWriter writer, bool isRedirected, IReadOnlyDictionary<string, string> environment)
    {
        if (isRedirected)
            return new TerminalStream(writer);
        bool isDumb = environment.GetValueOrDefault("TERM") == "dumb"
            || (OperatingSystem.IsWindows() && !WindowsConsole.SupportsAnsi());
        bool hasColor = !isDumb && string.IsNullOrEmpty(environment.GetValueOrDefault("NO_COLOR"));
        return new TerminalStream(writer, IsTerminal: true, WindowWidth(), hasColor) { IsDumb = isDumb };
    }

    /// <summary>Whether an exception means that a stream, such as a closed terminal, cannot be written.</summary>
    public static bool IsWriteFailure(Exception error) => error is IOException or UnauthorizedAccessException;

    /// <summary>Writes a line that is escaped on a terminal and unchanged in a pipe or file.</summary>
    public void WriteDataLine(string line) => Writer.WriteLine(IsTerminal ? TerminalText.Escape(line) : line);

    /// <summary>Writes the escaped parts, without separators, as one line.</summary>
    public void WriteLine(params Cell[] parts)
    {
        var line = new StringBuilder();
        foreach (Cell part in parts)
        {
            string text = TerminalText.Escape(part.Text);
            line.Append(HasColor && part.Tone != Tone.Normal ? $"\e[{ColorCode(part.Tone)}m{text}\e[0m" : text);
        }
        Writer.Write(line.Append('\n').ToString());
    }

    /// <summary>Creates a Spectre console that writes to this stream and detects nothing by itself.</summary>
    public IAnsiConsole CreateConsole() => AnsiConsole.Create(new AnsiConsoleSettings
    {
        Ansi = IsTerminal && !IsDumb ? AnsiSupport.Yes : AnsiSupport.No,
        ColorSystem = HasColor ? ColorSystemSupport.Standard : ColorSystemSupport.NoColors,
        Interactive = IsTerminal && !IsDumb ? InteractionSupport.Yes : InteractionSupport.No,
        Out = new ConsoleOutput(this),
        Enrichment = new ProfileEnrichment { UseDefaultEnrichers = false },
    });

    private static int ColorCode(Tone tone) => tone switch
    {
        Tone.Good => 32,
        Tone.Warning => 33,
        Tone.Error => 31,
        _ => 2,
    };

    private static int WindowWidth()
    {
        try
        {
            return Console.WindowWidth is > 0 and var width ? width : DefaultWidth;
        }
        catch (IOException)
        {
            return DefaultWidth;
        }
    }

    private sealed class ConsoleOutput(TerminalStream stream) : IAnsiConsoleOutput
    {
        public TextWriter Writer => stream.Writer;

        public bool IsTerminal => stream.IsTerminal;

        public int Width => stream.Width;

        public int Height => DefaultHeight;

        public void SetEncoding(Encoding encoding)
        {
            // The encoding of a TextWriter is fixed.
        }
    }
}
