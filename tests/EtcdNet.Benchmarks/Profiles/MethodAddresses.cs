using System.Globalization;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Benchmarks.Profiles;

/// <summary>Maps addresses in the native executable to the symbols of its managed methods.</summary>
internal sealed class MethodAddresses
{
    private readonly long[] _starts;
    private readonly string[] _names;
    private readonly long _end;

    private MethodAddresses(Symbol[] symbols)
    {
        // The linker defines these two symbols at the bounds of the section.
        long start = symbols.Single(static symbol => symbol.Name == "__start___managedcode").Address;
        _end = symbols.Single(static symbol => symbol.Name == "__stop___managedcode").Address;
        Symbol[] methods = [.. symbols.Where(symbol => symbol.HasSize && symbol.Address >= start)];
        _starts = [.. methods.Select(static method => method.Address)];
        _names = [.. methods.Select(static method => method.Name)];
    }

    /// <summary>Reads a symbol file with <c>nm</c>.</summary>
    /// <exception cref="InvalidOperationException">The file cannot be read.</exception>
    public static async Task<MethodAddresses> ReadAsync(string path)
    {
        CommandResult listed = await Command.RunAsync(
            "nm", ["--numeric-sort", "--print-size", "--defined-only", path], limit: TimeSpan.FromMinutes(2));
        return listed.ExitCode == 0
            ? new MethodAddresses([.. listed.Lines.Select(Parse)])
            : throw new InvalidOperationException($"cannot read the symbols: {listed.Error}");
    }

    /// <summary>Returns the method that contains an address, or null if the address is outside managed code.</summary>
    public string? Find(long address)
    {
        if (address < _starts[0] || address >= _end)
            return null;
        int index = Array.BinarySearch(_starts, address);
        return _names[index >= 0 ? index : ~index - 1];
    }

    /// <summary>Parses a line of the form <c>ADDRESS [SIZE] TYPE NAME</c>.</summary>
    private static Symbol Parse(string line)
    {
        string[] fields = line.Split(' ');
        long address = long.Parse(fields[0], NumberStyles.HexNumber, CultureInfo.InvariantCulture);
        return new Symbol(address, fields.Length == 4, fields[^1]);
    }

    private sealed record Symbol(long Address, bool HasSize, string Name);
}
