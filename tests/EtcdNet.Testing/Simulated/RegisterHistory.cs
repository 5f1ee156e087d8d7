namespace EtcdNet.Testing.Simulated;

/// <summary>The kinds of operations on a register.</summary>
public enum RegisterAction
{
    /// <summary>A write of a value.</summary>
    Write,

    /// <summary>A read of a value.</summary>
    Read,

    /// <summary>A successful compare-and-swap.</summary>
    Swap,
}

/// <summary>
/// A client operation on one key. Values are numbers, and 0 means that the key does not exist. Each nonzero value is
/// written only once.
/// </summary>
/// <param name="Who">The client's name in reports.</param>
/// <param name="Action">The kind of operation.</param>
/// <param name="Value">The value written or read.</param>
/// <param name="Expected">The previous value, for a swap.</param>
/// <param name="Invoked">The request time.</param>
/// <param name="Returned">The response time, or <see cref="long.MaxValue"/> if the outcome is unknown.</param>
public sealed record RegisterOperation(string Who, RegisterAction Action, long Value, long Expected, long Invoked, long Returned)
{
    /// <summary>Whether the outcome is unknown.</summary>
    public bool IsUnknown => Returned == long.MaxValue;

    /// <inheritdoc/>
    public override string ToString() =>
        $"{Who} {(Action == RegisterAction.Swap ? $"swap {Expected}→{Value}" : $"{Action.ToString().ToLowerInvariant()} {Value}")} [{Invoked}, {(IsUnknown ? "?" : Returned)}]";
}

/// <summary>
/// Checks that the operations on one key are linearizable: that each can take effect at one instant between its call
/// and its return. Uses the Wing and Gong search with Lowe's memoization.
/// </summary>
public static class RegisterHistory
{
    /// <summary>Returns whether the history is linearizable.</summary>
    public static bool IsLinearizable(IReadOnlyList<RegisterOperation> operations) => new Search(Relevant(operations)).Run();

    /// <summary>Returns the shortest prefix of the history, by return time, that is not linearizable.</summary>
    public static IReadOnlyList<RegisterOperation> Shorten(IReadOnlyList<RegisterOperation> operations)
    {
        List<RegisterOperation> byReturn = [.. operations.Where(static operation => !operation.IsUnknown).OrderBy(static operation => operation.Returned)];
        for (int count = 1; count <= byReturn.Count; count++)
        {
            long end = byReturn[count - 1].Returned;
            // Within the prefix, writes that had not returned yet have an unknown outcome.
            List<RegisterOperation> beginning = [.. operations.Where(operation => operation.Invoked <= end)
                .Where(operation => operation.Returned <= end || operation.Action != RegisterAction.Read)
                .Select(operation => operation.Returned <= end ? operation : operation with { Returned = long.MaxValue })];
            if (!IsLinearizable(beginning))
                return [.. Relevant(beginning).OrderBy(static operation => operation.Invoked)];
        }

        return operations;
    }

    /// <summary>Drops operations with an unknown outcome whose effect was never observed.</summary>
    private static List<RegisterOperation> Relevant(IReadOnlyList<RegisterOperation> operations)
    {
        var seen = new HashSet<long>();
        foreach (RegisterOperation operation in operations)
        {
            if (operation.Action == RegisterAction.Read)
                seen.Add(operation.Value);
            else if (operation.Action == RegisterAction.Swap)
                seen.Add(operation.Expected);
        }

        return [.. operations.Where(operation => !operation.IsUnknown || (operation.Action != RegisterAction.Read && seen.Contains(operation.Value)))];
    }

    private sealed class Search
    {
        private readonly Node _head = new(null, -1);
        private readonly int _count;
        private readonly HashSet<State> _tried = [];
        private readonly Stack<(Node Node, long Before)> _taken = new();
        private int _returnsLeft;

        public Search(List<RegisterOperation> operations)
        {
            _count = operations.Count;
            var events = new List<(long Time, int Order, Node Node)>();
            for (int i = 0; i < operations.Count; i++)
            {
                RegisterOperation operation = operations[i];
                var call = new Node(operation, i);
                // A call and a return at the same moment overlap: the call counts as earlier.
                events.Add((operation.Invoked, 0, call));
                if (operation.IsUnknown)
                    continue;
                call.Return = new Node(null, i);
                events.Add((operation.Returned, 1, call.Return));
                _returnsLeft++;
            }

            events.Sort(static (a, b) => (a.Time, a.Order, a.Node.Number).CompareTo((b.Time, b.Order, b.Node.Number)));
            Node last = _head;
            foreach ((_, _, Node node) in events)
            {
                (last.Next, node.Previous) = (node, last);
                last = node;
            }
        }

        public bool Run()
        {
            long value = 0;
            var chosen = new ulong[(_count + 63) / 64];
            Node? at = _head.Next;
            while (_returnsLeft > 0)
            {
                if (at is { Operation: { } operation } && !HidesUnknown(operation)
                    && TryApply(operation, ref value, out long before))
                {
                    chosen[at.Number >> 6] |= 1UL << (at.Number & 63);
                    if (_tried.Add(new State([.. chosen, operation.IsUnknown ? 1UL : 0UL], value)))
                    {
                        _taken.Push((at, before));
                        Lift(at);
                        at = _head.Next;
                        continue;
                    }

                    chosen[at.Number >> 6] &= ~(1UL << (at.Number & 63));
                    value = before;
                }

                if (at is { Operation: not null })
                {
                    at = at.Next;
                    continue;
                }

                // Backtrack: the search reached the end, or a return whose call has not been linearized.
                if (_taken.Count == 0)
                    return false;
                (at, value) = _taken.Pop();
                chosen[at.Number >> 6] &= ~(1UL << (at.Number & 63));
                Unlift(at);
                at = at.Next;
            }

            return true;
        }

        /// <summary>
        /// Whether an operation would overwrite one of unknown outcome that nothing has observed. Leaving that one out
        /// is equivalent, and trying both would make the search exponential in the number of such operations.
        /// </summary>
        private bool HidesUnknown(RegisterOperation next) => next.Action == RegisterAction.Write
            && _taken.TryPeek(out (Node Node, long Before) last) && last.Node.Operation!.IsUnknown;

        private static bool TryApply(RegisterOperation operation, ref long value, out long before)
        {
            before = value;
            switch (operation.Action)
            {
                case RegisterAction.Read:
                    return operation.Value == value;
                case RegisterAction.Swap when operation.Expected != value:
                    return false;
                default:
                    value = operation.Value;
                    return true;
            }
        }

        private void Lift(Node call)
        {
            Unlink(call);
            if (call.Return is null)
                return;
            Unlink(call.Return);
            _returnsLeft--;
        }

        private void Unlift(Node call)
        {
            if (call.Return is not null)
            {
                Relink(call.Return);
                _returnsLeft++;
            }

            Relink(call);
        }

        private static void Unlink(Node node)
        {
            node.Previous!.Next = node.Next;
            if (node.Next is not null)
                node.Next.Previous = node.Previous;
        }

        private static void Relink(Node node)
        {
            node.Previous!.Next = node;
            if (node.Next is not null)
                node.Next.Previous = node;
        }
    }

    private sealed class Node(RegisterOperation? operation, int number)
    {
        public RegisterOperation? Operation { get; } = operation;

        public int Number { get; } = number;

        public Node? Return { get; set; }

        public Node? Previous { get; set; }

        public Node? Next { get; set; }
    }

    private readonly struct State(ulong[] chosen, long value) : IEquatable<State>
    {
        private readonly ulong[] _chosen = chosen;
        private readonly long _value = value;

        public bool Equals(State other) => _value == other._value && _chosen.AsSpan().SequenceEqual(other._chosen);

        public override bool Equals(object? obj) => obj is State other && Equals(other);

        public override int GetHashCode()
        {
            ulong hash = (ulong)_value;
            foreach (ulong part in _chosen)
                hash = (hash ^ part) * 0x9E3779B97F4A7C15UL;
            return (int)(hash >> 32);
        }
    }
}
