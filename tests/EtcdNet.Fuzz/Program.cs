using EtcdNet.Fuzz.Targets;
using SharpFuzz;

namespace EtcdNet.Fuzz;

/// <summary>The program behind <c>tests/fuzz</c>.</summary>
internal static class Program
{
    // An input may cause this much allocation in total, including that of the checks.
    private const long AllocationBase = 16 << 20;
    private const long AllocationPerInputByte = 4 << 10;

    private static readonly Dictionary<string, Func<IFuzzTarget>> s_targets = new()
    {
        ["kestrel-filter"] = static () => new KestrelFilterTarget(),
        ["hpack"] = static () => new HpackTarget(),
        ["json"] = static () => new JsonTarget(),
        ["bolt"] = static () => new BoltTarget(),
        ["wal"] = static () => new WalTarget(),
        ["etcd-wal"] = static () => new EtcdWalTarget(),
    };

    private static int Main(string[] args)
    {
        if (args.Length < 2 || !s_targets.TryGetValue(args[0], out Func<IFuzzTarget>? create))
            return Usage();
        switch (args[1..])
        {
            case ["prepare", string binaries, string seeds]:
                Prepare(create(), binaries, seeds);
                return 0;
            case ["fuzz"]:
                // Instrumented code may run only after SharpFuzz has attached the coverage map.
                var target = new Lazy<IFuzzTarget>(create);
                Fuzzer.OutOfProcess.Run(stream => Run(target.Value, ReadAll(stream)));
                return 0;
            case ["replay", .. string[] files]:
                return Replay(create(), files);
            default:
                return Usage();
        }
    }

    private static int Usage()
    {
        Console.Error.WriteLine("usage: EtcdNet.Fuzz TARGET (prepare BINARIES SEEDS | fuzz | replay FILE...)");
        Console.Error.WriteLine($"targets: {string.Join(' ', s_targets.Keys)}");
        return 2;
    }

    /// <summary>Instruments a copy of the assemblies in place, and writes the seeds.</summary>
    private static void Prepare(IFuzzTarget target, string binaries, string seeds)
    {
        foreach (string assembly in target.Assemblies)
            Fuzzer.Instrument(Path.Combine(binaries, $"{assembly}.dll"), static _ => true, Options.Value);
        foreach ((int index, byte[] seed) in target.Seeds().Index())
        {
            // A seed that is rejected early would leave most of the parser untested.
            Check.That(Run(target, seed), $"seed {index} is accepted");
            File.WriteAllBytes(Path.Combine(seeds, $"seed-{index}"), seed);
        }
    }

    private static int Replay(IFuzzTarget target, string[] files)
    {
        (int accepted, int failed) = (0, 0);
        foreach (string file in files)
        {
            byte[] input = File.ReadAllBytes(file);
            try
            {
                accepted += Run(target, input) ? 1 : 0;
            }
            catch (Exception error)
            {
                failed++;
                Console.WriteLine($"{file}: {error}");
            }
        }
        Console.WriteLine($"{accepted} accepted, {files.Length - accepted - failed} rejected, {failed} failed");
        return failed == 0 ? 0 : 1;
    }

    private static bool Run(IFuzzTarget target, byte[] input)
    {
        long before = GC.GetTotalAllocatedBytes();
        bool accepted = target.Run(input);
        long allocated = GC.GetTotalAllocatedBytes() - before;
        Check.That(
            allocated <= AllocationBase + (AllocationPerInputByte * input.Length),
            $"allocation is proportional to the input ({allocated} bytes for {input.Length})");
        return accepted;
    }

    private static byte[] ReadAll(Stream stream)
    {
        using var bytes = new MemoryStream();
        stream.CopyTo(bytes);
        return bytes.ToArray();
    }
}
