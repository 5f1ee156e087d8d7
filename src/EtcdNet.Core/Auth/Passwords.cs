using EtcdNet.Protocol;
using EtcdNet.Protocol.Wire;
using EtcdNet.StateMachine.Errors;

namespace EtcdNet.Core.Auth;

/// <summary>
/// Hashes and verifies passwords with limited concurrency, because each operation takes tens of milliseconds of CPU
/// time. Passwords are <see cref="RawText"/>.
/// </summary>
/// <param name="cost">The bcrypt cost of new hashes.</param>
/// <param name="threads">Starts the worker threads; null for the default scheduler.</param>
public sealed class Passwords(int cost, TaskScheduler? threads = null)
{
    // The most requests that may wait for a hashing slot, which is a few seconds of work at the default cost. Further
    // requests are rejected and can be retried.
    private const int WaitingMax = 200;

    // The highest bcrypt cost that is accepted, unless this member is configured with a higher one. A hash of this cost
    // takes several seconds, which is already too long for a login.
    private const int CostLimitDefault = 16;

    // Hashing uses at most half of the CPUs, so that password guessing cannot starve authenticated clients.
    private readonly FairSemaphore _slots = new(Math.Max(1, Environment.ProcessorCount / 2), WaitingMax);

    /// <summary>
    /// Names the client of a login for <see cref="VerifyAsync"/>. The name includes the user because clients can share
    /// a proxy's address, and the address because anyone can claim to be a user.
    /// </summary>
    /// <param name="user">An existing user.</param>
    /// <param name="remote">The client's address and port. The port is ignored.</param>
    public static string ClientOf(string user, string remote) =>
        $"{remote.AsSpan(0, Math.Max(0, remote.LastIndexOf(':')))} {user}";

    /// <summary>Hashes a new password.</summary>
    /// <exception cref="EtcdException">
    /// The password is too long or contains a zero byte (see <see cref="Bcrypt.Verify"/>), or too many requests are
    /// waiting.
    /// </exception>
    public Task<string> HashAsync(string password, CancellationToken cancellation)
    {
        if (RawText.BytesOf(password).Length > Bcrypt.PasswordBytesMax)
            throw new EtcdException(GrpcStatus.Unknown, "bcrypt: password length exceeds 72 bytes");
        if (password.Contains('\0'))
            throw new EtcdException(GrpcStatus.InvalidArgument, "etcdserver: password contains a zero byte");
        return RunAsync(client: "", () => Bcrypt.Hash(password, cost), cancellation);
    }

    /// <summary>Hashes a new password and encodes the hash in Base64 for a proposal.</summary>
    /// <exception cref="EtcdException">As <see cref="HashAsync"/>.</exception>
    public async Task<string> HashForLogAsync(string password, CancellationToken cancellation) =>
        Convert.ToBase64String(System.Text.Encoding.ASCII.GetBytes(await HashAsync(password, cancellation).ConfigureAwait(false)));

    /// <summary>
    /// Returns whether a password matches a hash. Waiting clients take turns. If <c>isCached</c> returns true after the
    /// wait, the password is accepted without hashing it.
    /// </summary>
    /// <exception cref="EtcdException">The hash's cost is too high, or too many requests are waiting.</exception>
    public Task<bool> VerifyAsync(
        string client, string password, ReadOnlyMemory<byte> hash, CancellationToken cancellation,
        Func<bool>? isCached = null)
    {
        RejectExpensiveHash(hash.Span);
        return RunAsync(client, () => isCached?.Invoke() == true || Bcrypt.Verify(password, hash.Span), cancellation);
    }

    /// <summary>
    /// Rejects a hash that would take too long to verify. Clients can set hashes directly, and at the highest cost any
    /// login attempt for that user would block other logins for hours. Costs up to this member's own setting are always
    /// accepted.
    /// </summary>
    /// <exception cref="EtcdException">The hash's cost is too high.</exception>
    public void RejectExpensiveHash(ReadOnlySpan<byte> hash)
    {
        int limit = Math.Max(cost, CostLimitDefault);
        if (Bcrypt.CostOf(hash) is { } found && found > limit)
            throw new EtcdException(GrpcStatus.InvalidArgument, $"etcdserver: password hash of bcrypt cost {found} would take too long to check; the limit is {limit} (or --bcrypt-cost, if that is higher)");
    }

    private async Task<T> RunAsync<T>(string client, Func<T> work, CancellationToken cancellation)
    {
        if (!await _slots.WaitAsync(client, cancellation).ConfigureAwait(false))
            throw EtcdError.TooManyRequests(Limit.PasswordQueue);
        // A cancelled caller returns at once, but the slot stays occupied until the hash is done. The hash runs on a
        // dedicated thread, because the pool has only one thread per CPU to serve requests.
        return await Start().WaitAsync(cancellation).ConfigureAwait(false);

        Task<T> Start()
        {
            try
            {
                return Task.Factory.StartNew(Work, CancellationToken.None, TaskCreationOptions.LongRunning, threads ?? TaskScheduler.Default);
            }
            catch (TaskSchedulerException)
            {
                // The OS cannot create a thread right now.
                _slots.Release();
                throw EtcdError.TooManyRequests(Limit.PasswordQueue);
            }
        }

        T Work()
        {
            try
            {
                return work();
            }
            finally
            {
                _slots.Release();
            }
        }
    }
}
