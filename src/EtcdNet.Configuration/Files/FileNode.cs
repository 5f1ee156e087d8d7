namespace EtcdNet.Configuration.Files;

/// <summary>A value in a configuration file, with the line where it starts.</summary>
internal abstract record FileNode(long Line);

/// <summary>A scalar value.</summary>
/// <param name="Line">The line where it starts.</param>
/// <param name="Text">The text, without quotes.</param>
/// <param name="IsPlain">Whether it is unquoted, in which case some words mean null.</param>
internal sealed record FileScalar(long Line, string Text, bool IsPlain) : FileNode(Line)
{
    /// <summary>Whether the value is null, so that the default applies.</summary>
    public bool IsNull => IsPlain && Text is "" or "~" or "null" or "Null" or "NULL";
}

/// <summary>A YAML sequence.</summary>
internal sealed record FileList(long Line, IReadOnlyList<FileNode> Items) : FileNode(Line);

/// <summary>A YAML mapping.</summary>
internal sealed record FileMapping(long Line, FileKeys Keys) : FileNode(Line);
