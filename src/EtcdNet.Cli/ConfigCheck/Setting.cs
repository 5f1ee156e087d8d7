using EtcdNet.Configuration.Flags;

namespace EtcdNet.Cli.ConfigCheck;

/// <summary>An effective setting.</summary>
/// <param name="Name">The name of the flag.</param>
/// <param name="Value">The value, with secrets redacted.</param>
/// <param name="Origin">Where the value was set.</param>
internal sealed record Setting(string Name, string Value, ValueOrigin Origin);
