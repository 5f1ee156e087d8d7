using EtcdNet.Epoll.Protocol;

namespace EtcdNet.Epoll.Tests.Protocol;

/// <summary>Tests response header blocks and their use of the client's dynamic table.</summary>
public sealed class AnswerHeaderTests
{
    private static readonly string[] Usual = [":status=200", "content-type=application/grpc", "grpc-status=0"];

    [Fact]
    public async Task Later_answers_refer_to_the_fields_of_the_first()
    {
        await using EchoHost host = await EchoHost.StartAsync();
        using RawHttp2 client = await RawHttp2.ConnectAsync(host.Port);
        var reader = new BlockReader(client);
        Assert.Equal(Usual, await reader.CallAsync(EchoHost.Range));
        Assert.Equal(Usual, await reader.CallAsync(EchoHost.Range));
        Assert.Equal([0x88, 0x80 | 63, 0x80 | 62], reader.Bytes);
    }

    [Fact]
    public async Task Other_answers_leave_the_table_as_it_is()
    {
        await using EchoHost host = await EchoHost.StartAsync();
        using RawHttp2 client = await RawHttp2.ConnectAsync(host.Port);
        var reader = new BlockReader(client);
        // The status is added to the table before the content type.
        Assert.Equal([Usual[0], "content-type=application/grpc+proto", Usual[2]], await reader.CallAsync(EchoHost.Range, "application/grpc+proto"));
        for (int round = 0; round < 3; round++)
        {
            Assert.Contains("grpc-status=12", await reader.CallAsync("/no.Such/Method"));
            Assert.Equal(Usual, await reader.CallAsync(EchoHost.Range));
        }
        Assert.Equal([0x88, 0x80 | 62, 0x80 | 63], reader.Bytes);
    }

    [Theory]
    [InlineData(0, 0)]
    [InlineData(4095, 0)]
    [InlineData(0, 2)]
    [InlineData(4095, 2)]
    public async Task A_smaller_table_is_confirmed_by_the_next_block_and_not_used(int size, int callsBefore)
    {
        await using EchoHost host = await EchoHost.StartAsync();
        using RawHttp2 client = await RawHttp2.ConnectAsync(host.Port);
        var reader = new BlockReader(client);
        for (int call = 0; call < callsBefore; call++)
            await reader.CallAsync(EchoHost.Range);
        await client.SendAsync(TableSize(size));
        Assert.Equal(Usual, await reader.CallAsync(EchoHost.Range));
        byte[] first = [.. reader.Bytes];
        Assert.Equal(Usual, await reader.CallAsync(EchoHost.Range));
        Assert.Equal([0x20, .. reader.Bytes], first);
    }

    [Fact]
    public async Task A_table_of_the_initial_size_needs_no_confirmation()
    {
        await using EchoHost host = await EchoHost.StartAsync();
        using RawHttp2 client = await RawHttp2.ConnectAsync(host.Port);
        var reader = new BlockReader(client);
        await client.SendAsync(TableSize(4096));
        Assert.Equal(Usual, await reader.CallAsync(EchoHost.Range));
        Assert.Equal(0x88, reader.Bytes[0]);
    }

    /// <summary>
    /// Lowers the table size and immediately raises it again. The encoder must honour the lower size.
    /// </summary>
    private static Frame TableSize(int size) => new(Frame.Settings, 0, 0, [0, 1, 0, 0, (byte)(size >> 8), (byte)size, 0, 1, 0, 1, 0, 0]);

    private sealed class BlockReader(RawHttp2 client) : IHeaderReceiver
    {
        private readonly HeaderDecoder _decoder = new();
        private List<string> _fields = [];
        private int _stream = -1;

        /// <summary>The header blocks of the last response.</summary>
        public List<byte> Bytes { get; } = [];

        /// <summary>Makes a call and returns the response headers and trailers.</summary>
        public async Task<List<string>> CallAsync(string path, string contentType = "application/grpc")
        {
            _stream += 2;
            _fields = [];
            Bytes.Clear();
            byte[] block = [0x83, 0x86, 0x04, .. RawHttp2.PlainString(path), 0x0f, 0x10, .. RawHttp2.PlainString(contentType)];
            await client.SendAsync(new Frame(Frame.Headers, Frame.EndHeaders, _stream, block), new Frame(Frame.Data, Frame.EndStream, _stream, RawHttp2.RangeBody("a")));
            for (bool hasEnded = false; !hasEnded;)
            {
                Frame frame = (await client.ReadAsync(Frame.Headers))!;
                Bytes.AddRange(frame.Payload);
                _decoder.Decode(frame.Payload, this);
                hasEnded = (frame.Flags & Frame.EndStream) != 0;
            }
            return _fields;
        }

        public void OnHeader(string name, string value) => _fields.Add($"{name.ToLowerInvariant()}={value}");
    }
}
