namespace EtcdNet.Storage.Faster;

/// <summary>
/// The loaded version of FASTER lacks a private field that the store reads. The data directory is not at fault.
/// </summary>
/// <param name="type">The type that should have the field.</param>
/// <param name="field">The name of the field.</param>
public sealed class IncompatibleFasterException(Type type, string field) : NotSupportedException(
    $"EtcdNet requires exactly version {RequiredVersion} of the package Microsoft.FASTER.Core: in the version that "
    + $"was loaded, the field {type.Name}.{field} is missing or has another type")
{
    /// <summary>The version that Directory.Build.props pins.</summary>
    public const string RequiredVersion = "2.6.5";
}
