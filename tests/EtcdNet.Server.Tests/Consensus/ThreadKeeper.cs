using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Server.Calls;
using EtcdNet.Server.Consensus.Loop;
using Google.Protobuf;

namespace EtcdNet.Server.Tests.Consensus;

/// <summary>A client whose continuation runs on the inline thread and blocks that thread until disposal.</summary>
internal sealed class ThreadKeeper : IDisposable
{
    private static readonly PutRequest _put = new() { Key = ByteString.CopyFromUtf8("kept"), Value = ByteString.CopyFromUtf8("v") };
    private readonly ManualResetEventSlim _released = new();
    private readonly TaskCompletionSource _keeps = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Writes until the client's continuation runs on the inline thread.</summary>
    public static async Task<ThreadKeeper> StartAsync(RunningMember member)
    {
        var keeper = new ThreadKeeper();
        keeper.Client = keeper.KeepAsync(member);
        await (await Task.WhenAny(keeper._keeps.Task, keeper.Client)).WaitAsync(Deadline.Limit);
        return keeper;
    }

    /// <summary>The client's task. Its result is false if the thread was not released in time.</summary>
    public Task<bool> Client { get; private set; } = Task.FromResult(false);

    public void Dispose() => _released.Set();

    private async Task<bool> KeepAsync(RunningMember member)
    {
        do
            await member.Services.Kv.PutAsync(_put, new CallContext()).ConfigureAwait(false);
        while (Thread.CurrentThread.Name != InlineWritePath.ThreadName);
        _keeps.SetResult();
        return _released.Wait(Deadline.Limit);
    }
}
