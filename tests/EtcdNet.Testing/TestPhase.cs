using Xunit;
using Xunit.v3;

namespace EtcdNet.Testing;

/// <summary>
/// Moves a test or a class to a later phase of <c>tests/run</c>. Tests without such an attribute share the cores with
/// heavy work, so their clusters get a long election timeout. Those with one keep the default timeouts.
/// </summary>
/// <param name="phase">The value of the trait <c>phase</c>.</param>
public abstract class TestPhaseAttribute(string phase) : Attribute, ITraitAttribute
{
    private const string Trait = "phase";

    /// <summary>Whether the caller is a test or a fixture that shares the cores with heavy work.</summary>
    public static bool SharesCores =>
        (TestContext.Current.Test?.Traits ?? TestContext.Current.TestClass?.Traits)?.ContainsKey(Trait) == false;

    /// <inheritdoc/>
    public IReadOnlyCollection<KeyValuePair<string, string>> GetTraits() => [new(Trait, phase)];
}

/// <summary>
/// Marks a test of elections, leases or deadlines that mostly waits. It runs only beside other tests of this kind.
/// </summary>
[AttributeUsage(AttributeTargets.Class | AttributeTargets.Method)]
public sealed class DependsOnTimeAttribute() : TestPhaseAttribute("timed");

/// <summary>Marks a test that depends on time and also keeps the cores busy. Nothing runs beside it.</summary>
[AttributeUsage(AttributeTargets.Class | AttributeTargets.Method)]
public sealed class RunsAloneAttribute() : TestPhaseAttribute("alone");
