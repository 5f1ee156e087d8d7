namespace EtcdNet.Operations.Diagnostics;

/// <summary>Translates the server's flags in a text, such as <c>--data-dir</c>, into their other forms.</summary>
internal interface ISettingNames
{
    string AsKeys(string text);

    string AsVariables(string text);

    /// <summary>Names the keys that replace the flags of a text in a configuration file; null if it has none.</summary>
    string? KeysHint(string text, string file);
}
