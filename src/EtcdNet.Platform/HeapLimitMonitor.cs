using System.Globalization;
using Serilog;

namespace EtcdNet.Platform;

/// <summary>
/// Keeps the heap limit at the configured value, or else at 75% of the container's limit. The runtime reads that limit
/// only at startup, and in a native build ignores a setting that starts with <c>0x</c>. Not for embedded members, whose
/// heap belongs to the application.
/// </summary>
internal sealed class HeapLimitMonitor : IDisposable
{
    internal static readonly TimeSpan Interval = TimeSpan.FromSeconds(2);

    /// <summary>The intervals between attempts to lower the limit, each of which can cost a full collection.</summary>
    internal const int IntervalsPerRetry = 30;

    // The runtime's own minimum for a container.
    private const long HeapBytesMin = 20 << 20;

    private static readonly string[] s_settings =
    [
        "GCHeapHardLimit", "GCHeapHardLimitPercent", "GCTotalPhysicalMemory", "GCHeapHardLimitSOH",
        "GCHeapHardLimitSOHPercent",
    ];

    private static readonly string[] s_prefixes = ["DOTNET_", "COMPlus_"];

    private readonly RuntimeHeap _heap;
    private readonly Func<long?> _containerLimit;
    private readonly Func<long?> _softLimit;
    private readonly long _machineBytes;
    private readonly ILogger _log;
    private readonly Lock _gate = new();
    private readonly ITimer? _timer;
    private long? _percent;
    private long? _container;
    private long _bytes;
    private long _softBytes = long.MaxValue;
    private int _intervalsToRetry;

    /// <param name="environment">The environment variables.</param>
    /// <param name="heap">The heap to limit.</param>
    /// <param name="containerLimit">Returns the container's limit, or null if it is unknown.</param>
    /// <param name="softLimit">Returns <c>memory.high</c>, or null if it is unknown.</param>
    /// <param name="machineBytes">The machine's memory, or 0 if it is unknown.</param>
    /// <param name="time">The clock.</param>
    /// <param name="log">The process log.</param>
    public HeapLimitMonitor(
        IReadOnlyDictionary<string, string> environment, RuntimeHeap heap, Func<long?> containerLimit,
        Func<long?> softLimit, long machineBytes, TimeProvider time, ILogger log)
    {
        (_heap, _containerLimit, _machineBytes, _bytes) = (heap, containerLimit, machineBytes, heap.Limit);
        _softLimit = softLimit;
        _log = log.ForContext<HeapLimitMonitor>();
        if (ApplySettings(environment) || machineBytes == 0)
            return;
        Check();
        _timer = time.CreateTimer(_ => Check(), null, Interval, Interval);
    }

    /// <summary>The limit that the quota must fit in, even if the heap is still above it.</summary>
    public long Bytes => Volatile.Read(ref _bytes);

    /// <summary>The size that the budget and the buffers should fit in. Exceeding it is not an error.</summary>
    public long SoftBytes => Math.Min(Bytes, Volatile.Read(ref _softBytes));

    /// <summary>Starts to monitor this process.</summary>
    public static HeapLimitMonitor Start(IReadOnlyDictionary<string, string> environment, ILogger log)
    {
        var group = MemoryCgroup.OfProcess();
        return new(
            environment, new RuntimeHeap(), group.ReadLimit, group.ReadSoftLimit, ProcFile.MachineMemoryBytes(),
            TimeProvider.System, log);
    }

    public void Dispose() => _timer?.Dispose();

    /// <summary>Applies the runtime's settings. Returns true if they fix the limit.</summary>
    private bool ApplySettings(IReadOnlyDictionary<string, string> environment)
    {
        foreach (string setting in s_settings)
        {
            if (AppContext.GetData($"System.GC.{setting[2..]}") is not null)
                return true;
            string? name = s_prefixes.Select(prefix => prefix + setting).FirstOrDefault(environment.ContainsKey);
            if (name is null || environment[name] is not { Length: > 0 } text)
                continue;
            bool hasPrefix = text.StartsWith("0x", StringComparison.OrdinalIgnoreCase);
            bool isNumber = long.TryParse(
                text.AsSpan(hasPrefix ? 2 : 0), NumberStyles.HexNumber, CultureInfo.InvariantCulture, out long value);
            switch (setting)
            {
                case not null when isNumber && value == 0:
                    break;
                case "GCHeapHardLimit" when value >= HeapBytesMin || value == Bytes:
                    if (_machineBytes > 0 && value > Math.Min(_machineBytes, _containerLimit() ?? long.MaxValue))
                    {
                        _log.Warning(
                            "{Variable:l} is {Bytes} bytes, more than the available memory; the value is hexadecimal, "
                            + "so C000000 is 192 MiB", name, value);
                    }
                    Change(value, name);
                    return true;
                case "GCHeapHardLimitPercent" when value is > 0 and < 100:
                    _percent = value;
                    break;
                case not ("GCHeapHardLimit" or "GCHeapHardLimitPercent") when isNumber && !hasPrefix:
                    return true;
                default:
                    _log.Warning(
                        "{Variable:l} is ignored: {Value} is out of range or not a plain hexadecimal number; "
                        + "for example, C000000 is 192 MiB", name, text);
                    break;
            }
        }
        return false;
    }

    private void Check()
    {
        lock (_gate)
        {
            if (_containerLimit() is { } container && container != _container)
            {
                // With lxcfs, the machine's memory is reported as the container's limit.
                long percent = _percent ?? (container <= _machineBytes ? 75 : 100);
                long bytes = Math.Max(HeapBytesMin, Math.Min(container, _machineBytes) * percent / 100);
                // At startup, the runtime may know of a lower limit.
                Change(_container is null && _percent is null ? Math.Min(bytes, Bytes) : bytes, "the memory limit");
                _container = container;
            }
            else if (_intervalsToRetry > 0 && --_intervalsToRetry == 0 && !_heap.TrySetLimit(Bytes))
            {
                _intervalsToRetry = IntervalsPerRetry;
            }
            if (_softLimit() is { } soft)
            {
                long bytes = soft <= _machineBytes ? soft * (_percent ?? 75) / 100 : long.MaxValue;
                Volatile.Write(ref _softBytes, Math.Max(HeapBytesMin, bytes));
            }
            _heap.SizePools(SoftBytes);
        }
    }

    private void Change(long bytes, string cause)
    {
        if (bytes > _heap.Limit && _heap.LimitMax is var max && bytes > max)
        {
            _log.Warning("the heap can grow to only {HeapLimit} of {Bytes} bytes until a restart", max, bytes);
            bytes = max;
        }
        if (bytes == Bytes)
            return;
        bool isSet = _heap.TrySetLimit(bytes);
        _intervalsToRetry = isSet ? 0 : IntervalsPerRetry;
        Volatile.Write(ref _bytes, Math.Min(bytes, _heap.Limit));
        _heap.SizePools(SoftBytes);
        if (isSet)
            _log.Information("set the heap limit to {HeapLimit} bytes, following {Cause:l}", bytes, cause);
        else
            _log.Warning("cannot set the heap limit to {HeapLimit} bytes yet to follow {Cause:l}", bytes, cause);
    }
}
