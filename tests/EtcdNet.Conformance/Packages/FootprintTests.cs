using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Packages;

/// <summary>Checks the size of the native executable.</summary>
public sealed class FootprintTests
{
    /// <summary>
    /// To find what increased the size, inspect the file that <c>dotnet publish -p:IlcGenerateMstatFile=true</c>
    /// writes. Generic async methods and generated regular expressions are large, so rarely used code avoids them.
    /// <c>OptimizationPreference=Size</c> is not an option, because it costs about a tenth more CPU time per put.
    /// </summary>
    [Fact]
    public void It_is_one_file_of_at_most_40_megabytes()
    {
        ServerTarget.RequireNative();
        Assert.InRange(new FileInfo(ServerTarget.EtcdNet.Binary).Length, 1, 40_000_000);
    }
}
