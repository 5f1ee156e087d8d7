using System.Globalization;
using System.Text;
using EtcdNet.Configuration;
using EtcdNet.Configuration.Files;
using EtcdNet.Configuration.Flags;
using EtcdNet.Observability;
using EtcdNet.Testing.Processes;
using Serilog.Events;

namespace EtcdNet.Host.Tests.Configuration;

/// <summary>The result of reading one configuration file.</summary>
/// <param name="Values">The flag values in the file.</param>
/// <param name="Log">The lines logged while reading it.</param>
internal sealed record ReadFile(FlagValues Values, string Log)
{
    /// <summary>The canonical value of each flag, for comparing two files.</summary>
    public SortedDictionary<string, string> Settings => new(Values.Given.ToDictionary(static name => name, Canonical), StringComparer.Ordinal);

    public static ReadFile Of(string text) => Of(Encoding.UTF8.GetBytes(text));

    public static ReadFile Of(byte[] bytes)
    {
        using var directory = new TempDirectory();
        string path = directory.At("etcd.yml");
        File.WriteAllBytes(path, bytes);
        var lines = new StringWriter();
        using var log = ServerLog.ToWriter(lines, LogEventLevel.Information);
        var values = new FlagValues();
        ConfigurationFile.Read(path, values, log.Logger);
        return new ReadFile(values, lines.ToString());
    }

    /// <summary>Returns the error message for an invalid file, without the path.</summary>
    public static string Refusal(string text) => Refusal(Encoding.UTF8.GetBytes(text));

    /// <inheritdoc cref="Refusal(string)"/>
    public static string Refusal(byte[] bytes)
    {
        string message = Assert.Throws<ConfigurationException>(() => Of(bytes)).Message;
        return message[(message.IndexOf("etcd.yml: ", StringComparison.Ordinal) + "etcd.yml: ".Length)..];
    }

    /// <summary>Reads a sample file from <c>Configuration/Files</c>.</summary>
    public static string Text(string name) => File.ReadAllText(PathOf(name));

    public static string PathOf(string name) => Path.Combine(AppContext.BaseDirectory, "Configuration", "Files", name);

    private string Canonical(string name) => FlagTable.ByName[name].Kind switch
    {
        FlagKind.Bool => Values.Bool(name).ToString(),
        FlagKind.Int or FlagKind.UInt or FlagKind.UInt32 => Values.Integer(name).ToString(CultureInfo.InvariantCulture),
        FlagKind.Duration => Values.Duration(name).ToString(),
        FlagKind.List => string.Join(',', Values.List(name)),
        _ => Values.Text(name),
    };
}
