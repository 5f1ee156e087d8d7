using System.Diagnostics;
using System.Globalization;
using System.Net;
using System.Runtime.InteropServices;

namespace EtcdNet.Conformance.Configuration;

/// <summary>Reads a process's listening addresses from the kernel's socket tables.</summary>
internal static class OpenListeners
{
    private const string TcpListens = "0A";
    private const int UnixListens = 0x10000;

    /// <summary>Returns the TCP endpoints and Unix socket paths in sorted order.</summary>
    public static IReadOnlyList<string> Of(Process process)
    {
        HashSet<string> own = [.. Directory.EnumerateFiles($"/proc/{process.Id}/fd").Select(static descriptor => new FileInfo(descriptor).LinkTarget ?? "")];
        IEnumerable<string> tcp = Rows(process, "tcp").Concat(Rows(process, "tcp6"))
            .Where(row => row[3] == TcpListens && own.Contains($"socket:[{row[9]}]")).Select(static row => AddressOf(row[1]).ToString());
        IEnumerable<string> unix = Rows(process, "unix")
            .Where(row => row.Length > 7 && (Hex(row[3]) & UnixListens) != 0 && own.Contains($"socket:[{row[6]}]")).Select(static row => string.Join(' ', row[7..]));
        return [.. tcp.Concat(unix).Distinct().Order(StringComparer.Ordinal)];
    }

    private static IEnumerable<string[]> Rows(Process process, string table) =>
        File.ReadLines($"/proc/{process.Id}/net/{table}").Skip(1).Select(static line => line.Split(' ', StringSplitOptions.RemoveEmptyEntries));

    /// <summary>Parses an address that the kernel prints as words in host byte order.</summary>
    private static IPEndPoint AddressOf(string text)
    {
        string[] parts = text.Split(':');
        uint[] words = [.. parts[0].Chunk(8).Select(static word => (uint)Hex(word))];
        return new IPEndPoint(new IPAddress(MemoryMarshal.AsBytes<uint>(words)), Hex(parts[1]));
    }

    private static int Hex(ReadOnlySpan<char> text) => (int)uint.Parse(text, NumberStyles.HexNumber, CultureInfo.InvariantCulture);
}
