namespace EtcdNet.Fuzz;

/// <summary>A parser under test, together with the invariants that it must keep for every input.</summary>
internal interface IFuzzTarget
{
    /// <summary>The assemblies whose branches guide the fuzzer.</summary>
    IEnumerable<string> Assemblies { get; }

    /// <summary>Valid inputs from which the fuzzer starts.</summary>
    IEnumerable<byte[]> Seeds();

    /// <summary>Runs one input. Any exception is a finding.</summary>
    /// <returns>True if the parser accepted the input, false if it rejected it with a documented error.</returns>
    bool Run(byte[] input);
}
