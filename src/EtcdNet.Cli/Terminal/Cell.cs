namespace EtcdNet.Cli.Terminal;

/// <summary>The meaning of a text, which selects its colour on a terminal.</summary>
internal enum Tone
{
    Normal,
    Good,
    Warning,
    Error,
    Muted,
}

/// <summary>A table cell or a part of a line. The text is escaped when it is written.</summary>
internal sealed record Cell(string Text, Tone Tone = Tone.Normal)
{
    public static implicit operator Cell(string text) => new(text);
}
