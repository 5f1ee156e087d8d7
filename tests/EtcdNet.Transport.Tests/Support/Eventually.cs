using System.Diagnostics;

namespace EtcdNet.Transport.Tests;

internal static class Eventually
{
    /// <summary>Waits until a condition holds, and fails with its description after 30 seconds.</summary>
    public static async Task TrueAsync(Func<bool> condition, string what)
    {
        var watch = Stopwatch.StartNew();
        using var timer = new PeriodicTimer(TimeSpan.FromMilliseconds(2));
        while (!condition())
        {
            Assert.True(watch.Elapsed < TimeSpan.FromSeconds(30), "never happened: " + what);
            await timer.WaitForNextTickAsync();
        }
    }

    /// <summary>Waits at most 30 seconds for a task.</summary>
    public static Task<T> InTimeAsync<T>(this Task<T> task) => task.WaitAsync(TimeSpan.FromSeconds(30));
}
