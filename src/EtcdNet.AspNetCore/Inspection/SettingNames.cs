using EtcdNet.AspNetCore.Configuration.Flags;
using EtcdNet.Operations.Diagnostics;

namespace EtcdNet.AspNetCore.Inspection;

/// <summary>Gives the doctor the names in <see cref="FlagTable"/>.</summary>
internal sealed class SettingNames : ISettingNames
{
    public string AsKeys(string text) => FlagMentions.Replace(text, static flag => flag.YamlPath!);

    public string AsVariables(string text) => FlagMentions.Replace(text, static flag => flag.EnvironmentName);

    public string? KeysHint(string text, string file) => FlagMentions.KeysHint(text, file);
}
