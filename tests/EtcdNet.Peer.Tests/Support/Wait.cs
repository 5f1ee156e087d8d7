using System.Runtime.CompilerServices;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Peer.Tests.Support;

/// <summary>Waits for conditions that normally hold almost immediately.</summary>
internal static class Wait
{
    /// <summary>A timeout that is generous even on a loaded machine.</summary>
    public static readonly TimeSpan Limit = TimeSpan.FromSeconds(60);

    public static Task UntilAsync(Func<bool> condition, [CallerArgumentExpression(nameof(condition))] string awaited = "") =>
        Deadline.UntilAsync(() => Task.FromResult(condition()), Limit, awaited);
}
