using EtcdNet.Storage.Faster;
using FASTER.core;

namespace EtcdNet.Storage.Tests.Faster;

public sealed class HybridLogPagesTests
{
    private const int PageBits = 21;

    /// <summary>FASTER's private fields are found by name, so another FASTER version could break this.</summary>
    [Fact]
    public void A_new_store_gives_its_first_pages_back()
    {
        using var device = new NullDevice();
        using var store = new FasterKV<RevisionKey, SpanByte>(
            size: 16,
            new LogSettings { LogDevice = device, PageSizeBits = PageBits, MemorySizeBits = PageBits + 2 },
            comparer: new RevisionKey.Comparer(),
            variableLengthStructSettings: new VariableLengthStructSettings<RevisionKey, SpanByte> { valueLength = new SpanByteVarLenStruct() });
        int bytes = 2 << PageBits;
        Assert.InRange(new HybridLogPages(store, PageBits).ReleaseEmpty(), bytes - (3 * Environment.SystemPageSize), bytes + (3 * Environment.SystemPageSize));
    }
}
