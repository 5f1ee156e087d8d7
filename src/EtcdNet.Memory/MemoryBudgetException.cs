namespace EtcdNet.Memory;

/// <summary>The <see cref="MemoryBudget"/> has no room for work that has not started yet. A retry is safe.</summary>
public sealed class MemoryBudgetException() : Exception(Text)
{
    /// <summary>The message for the client.</summary>
    public const string Text = "etcdnet: too many requests for this member's memory; try again";
}
