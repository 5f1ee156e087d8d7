using EtcdNet.Hosting.Rpc;
using EtcdNet.Testing;

namespace EtcdNet.Host.Tests.Rpc;

public sealed class ReturningCallsTests
{
    private readonly ManualTimeProvider _time = new();

    [Theory]
    [InlineData(true, true, 6)]
    [InlineData(false, true, 0)]
    [InlineData(true, false, 0)]
    public void Only_attempts_with_one_request_and_one_deadline_are_retries(
        bool sharesDeadline, bool sharesRequest, int recognizedAt)
    {
        var calls = new ReturningCalls(_time);

        int attempt = FirstRecognized(25, i => calls.IsRetry(
            sharesRequest ? 1 : i, TimeSpan.FromMilliseconds(5000 - (sharesDeadline ? 25 * i : 0))));

        Assert.Equal(recognizedAt, attempt);
    }

    [Fact]
    public void A_call_without_a_deadline_must_return_for_longer()
    {
        var calls = new ReturningCalls(_time);

        Assert.Equal(61, FirstRecognized(25, _ => calls.IsRetry(1, null)));
    }

    [Theory]
    [InlineData(100, 1, 21)]
    [InlineData(300, 1, 0)]
    [InlineData(100, 3, 0)]
    public void A_stream_must_return_often_and_on_the_same_connection(int pause, int connections, int recognizedAt)
    {
        var calls = new ReturningCalls(_time);

        Assert.Equal(recognizedAt, FirstRecognized(pause, i => calls.IsReopened(i % connections)));
    }

    /// <summary>Returns the number of the first of 100 attempts that is recognized, or 0.</summary>
    private int FirstRecognized(int pause, Func<int, bool> attempt)
    {
        for (int i = 1; i <= 100; i++, _time.Advance(TimeSpan.FromMilliseconds(pause)))
        {
            if (attempt(i))
                return i;
        }
        return 0;
    }
}
