namespace EtcdNet.Server.Consensus;

/// <summary>What a client waits for, and can be told now.</summary>
internal interface IAnswer
{
    /// <summary>Tells the client, whose code goes on within this call: for threads that hold nothing.</summary>
    void TellHere();
}

/// <summary>Clients that are told one after the other, by each thread that executes this.</summary>
internal sealed class AnswerBatch<T>(T[] answers) : IThreadPoolWorkItem
    where T : IAnswer
{
    private int _told;

    /// <inheritdoc/>
    public void Execute()
    {
        for (int next = Interlocked.Increment(ref _told); next <= answers.Length; next = Interlocked.Increment(ref _told))
            answers[next - 1].TellHere();
    }
}
