namespace EtcdNet.Conformance.Protocol.Frames.Wire;

/// <summary>A header field. Each character stands for one byte.</summary>
internal readonly record struct Field(string Name, string Value)
{
    /// <summary>The size in an HPACK table.</summary>
    public int Size => Name.Length + Value.Length + 32;

    public override string ToString() => $"{Printable(Name)}: {Printable(Value)}";

    /// <summary>Escapes control characters and bytes above 126, and shortens a long text.</summary>
    public static string Printable(string text) =>
        string.Concat(text.Take(70).Select(static c => c is < ' ' or > '~' ? $"\\x{(int)c:x2}" : $"{c}"))
        + (text.Length > 70 ? $"... ({text.Length} bytes)" : "");
}
