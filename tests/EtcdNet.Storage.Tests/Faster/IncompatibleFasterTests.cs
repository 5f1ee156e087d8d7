using System.Reflection;
using System.Runtime.Loader;
using System.Text;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Faster;
using EtcdNet.Storage.Tests.Support;
using FASTER.core;

namespace EtcdNet.Storage.Tests.Faster;

/// <summary>An application can override the pinned version of FASTER, whose private fields the store reads.</summary>
public sealed class IncompatibleFasterTests
{
    private static readonly Assembly s_faster = typeof(SpanByte).Assembly;

    [Fact]
    public void The_error_names_the_version_that_is_pinned()
    {
        string dependencies = File.ReadAllText(Path.ChangeExtension(GetType().Assembly.Location, "deps.json"));
        Assert.Contains($"\"Microsoft.FASTER.Core/{IncompatibleFasterException.RequiredVersion}\"", dependencies);
    }

    [Theory]
    [InlineData("hlog")]
    [InlineData("pointers")]
    public void Opening_a_store_names_the_missing_field_and_the_required_version(string field)
    {
        using var directory = new TempDirectory();
        var context = new AssemblyLoadContext($"FASTER without {field}");
        context.LoadFromStream(FasterWithRenamedField(field));
        context.LoadFromAssemblyPath(typeof(FasterBackend).Assembly.Location);
        Action<string> create = context.LoadFromAssemblyPath(GetType().Assembly.Location)
            .GetType(GetType().FullName!)!
            .GetMethod(nameof(CreateStore), BindingFlags.Static | BindingFlags.NonPublic)!
            .CreateDelegate<Action<string>>();

        Exception error = Assert.ThrowsAny<NotSupportedException>(() => create(directory.Path));

        Assert.Equal(nameof(IncompatibleFasterException), error.GetType().Name);
        Assert.Contains("exactly version 2.6.5 of the package Microsoft.FASTER.Core", error.Message);
        Assert.Contains($".{field} is missing", error.Message);
    }

    private static void CreateStore(string directory) => FasterBackend.Create(FileDisk.Create(), directory).Dispose();

    /// <summary>Changes the name in the metadata's string heap. FASTER's own code still works.</summary>
    private static MemoryStream FasterWithRenamedField(string field)
    {
        byte[] image = File.ReadAllBytes(s_faster.Location);
        byte[] name = Encoding.ASCII.GetBytes($"{field}\0");
        for (int at; (at = image.AsSpan().IndexOf(name)) >= 0;)
            image[at] = (byte)'X';
        return new MemoryStream(image);
    }
}
