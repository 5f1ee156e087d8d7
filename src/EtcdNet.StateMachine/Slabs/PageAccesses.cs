using System.Runtime.CompilerServices;

namespace EtcdNet.StateMachine.Slabs;

/// <summary>Counts the accesses to pages, so that tests can measure work instead of time.</summary>
internal static class PageAccesses
{
    public static bool AreCounted => AppContext.TryGetSwitch("EtcdNet.CountPageAccesses", out bool isOn) && isOn;

    [field: ThreadStatic]
    public static long OnThisThread { get; private set; }

    [MethodImpl(MethodImplOptions.NoInlining)]
    public static void Add() => OnThisThread++;
}
