using System.Diagnostics.CodeAnalysis;
using System.Runtime.ExceptionServices;

namespace EtcdNet.Runtime;

/// <summary>
/// Reports the failures after which a member must stop. An <see cref="OutOfMemoryException"/>, which also stands for a
/// thread that could not be created, is reported where it is thrown, even if it is caught later. It can interrupt any
/// code, including that of libraries, and silently end a loop or leave a lock held.
/// </summary>
/// <remarks>
/// The server's scope is its process, where an unhandled exception is fatal anyway. An embedded member's scope is the
/// execution context that started it. It also takes the exceptions that would otherwise end the application.
/// </remarks>
public sealed class FailureScope : IDisposable
{
    // Contexts can outlive the member, so a disposed scope does not refer to it.
    private static readonly AsyncLocal<FailureScope?> s_current = new();

    [ThreadStatic]
    private static bool s_isTolerant;

    private readonly bool _ownsProcess;
    private Action<Exception>? _fail;

    /// <summary>Starts a scope.</summary>
    /// <param name="ownsProcess">Whether the scope covers all threads instead of the calling context.</param>
    /// <param name="fail">Receives the first failure, on the failing thread, which may hold any lock.</param>
    public FailureScope(bool ownsProcess, Action<Exception> fail)
    {
        (_ownsProcess, _fail) = (ownsProcess, fail);
        if (!ownsProcess)
            s_current.Value = this;
        AppDomain.CurrentDomain.FirstChanceException += OnThrown;
    }

    /// <summary>The scope of the embedded member that the calling code belongs to, or null.</summary>
    public static FailureScope? Current => s_current.Value;

    /// <summary>The system clock. Its timers report their exceptions to the current scope, if there is one.</summary>
    public static TimeProvider Clock => Current is { } scope ? new GuardedClock(scope) : TimeProvider.System;

    /// <summary>Starts a thread that the member can work without. Returns false if the system refuses it.</summary>
    public static bool TryStartOptional(Thread thread) => TryOptional(
        thread,
        static optional =>
        {
            optional.UnsafeStart();
            return optional;
        },
        out _);

    /// <summary>
    /// Calls a function, and returns false if it runs out of memory. That failure is reported only if it ends a static
    /// initializer, which the runtime never runs again.
    /// </summary>
    internal static bool TryOptional<TState, T>(
        TState state, Func<TState, T> function, [MaybeNullWhen(false)] out T result)
        where TState : allows ref struct
    {
        bool wasTolerant = s_isTolerant;
        s_isTolerant = true;
        try
        {
            result = function(state);
            return true;
        }
        catch (OutOfMemoryException)
        {
            result = default;
            return false;
        }
        finally
        {
            s_isTolerant = wasTolerant;
        }
    }

    /// <summary>Queues work on the thread pool. Without a scope, an exception from it ends the process.</summary>
    public static void Queue<T>(FailureScope? scope, Action<T> work, T state)
    {
        if (scope is null)
            ThreadPool.UnsafeQueueUserWorkItem(work, state, preferLocal: false);
        else
            ThreadPool.UnsafeQueueUserWorkItem(static x => x.scope.Run(x.work, x.state), (scope, work, state), false);
    }

    /// <summary>Makes a thread that did not inherit the execution context part of this scope.</summary>
    public void Enter() => s_current.Value = this;

    /// <summary>Reports a failure, unless one was reported before or the scope has ended.</summary>
    public void Fail(Exception error) => Interlocked.Exchange(ref _fail, null)?.Invoke(error);

    /// <inheritdoc/>
    public void Dispose()
    {
        AppDomain.CurrentDomain.FirstChanceException -= OnThrown;
        Volatile.Write(ref _fail, null);
    }

    private void Run<T>(Action<T> work, T state)
    {
        try
        {
            Enter();
            work(state);
        }
        catch (Exception error)
        {
            Fail(error);
        }
    }

    private void OnThrown(object? sender, FirstChanceExceptionEventArgs thrown)
    {
        bool isFatal = thrown.Exception is TypeInitializationException permanent
            ? permanent.GetBaseException() is OutOfMemoryException
            : thrown.Exception is OutOfMemoryException && !s_isTolerant;
        if (isFatal && (_ownsProcess || Current == this))
            Fail(thrown.Exception);
    }

    private sealed class GuardedClock(FailureScope scope) : TimeProvider
    {
        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
        {
            Action<object?> work = callback.Invoke;
            return base.CreateTimer(argument => scope.Run(work, argument), state, dueTime, period);
        }
    }
}
