namespace EtcdNet.Benchmarks.Wide.Programs;

/// <summary>The rows for commands, the .NET client and the embedded member.</summary>
internal static class ProgramRows
{
    public static IEnumerable<WideRow> All => [];
}
