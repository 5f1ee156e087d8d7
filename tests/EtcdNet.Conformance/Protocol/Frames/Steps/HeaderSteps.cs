using EtcdNet.Conformance.Protocol.Frames.Wire;

namespace EtcdNet.Conformance.Protocol.Frames.Steps;

/// <summary>
/// Calls with odd headers. Each is made twice, so that the second can take the odd field from the HPACK table.
/// </summary>
internal static class HeaderSteps
{
    private const string NonAscii = "caf\u00c3\u00a9";
    private const string NotUtf8 = "caf\u00e9";

    public static StepKind Authorities { get; } = new("authority", 14,
    [
        .. Replace(
            ":authority",
            "#initially=[http://127.0.0.1:2379]", "#initially=[https://127.0.0.1:2379;https://localhost:22379]",
            "#initially=[unix:///run/etcd.sock]", "http://127.0.0.1:2379", "https://localhost:2379/", "/run/etcd.sock",
            "unix:///run/etcd.sock", "run%2Fetcd.sock", "etcd.sock:0", "@etcd", "127.0.0.1:2379,127.0.0.1:22379",
            "[::1]:2379", "::1", "[::1%25lo]:2379", "localhost:", ":2379", "localhost:http", "localhost:99999",
            "etcd_0.test.", "LOCALHOST", "user:secret@localhost", "local host", " localhost ", "${ETCD_HOST}:2379",
            "\"<^`{|}\\>\"", "", NonAscii, NotUtf8, new string('a', 300), new string('#', 5000),
            new string('a', 20_000)),
        Remove(":authority"),
        Edit("printable characters", static (caller, fields) =>
            Set(fields, ":authority", RandomText(caller.Random, 0x7f))),
        Edit("any bytes except controls", static (caller, fields) =>
            Set(fields, ":authority", RandomText(caller.Random, 0x100))),
        Edit("only host", static (_, fields) =>
        {
            fields.RemoveAll(static field => field.Name == ":authority");
            fields.Add(new("host", "#initially=[localhost]"));
        }),
        .. Replace(":authority", "localhost\n", "local\0host"),
    ]);

    public static StepKind Fields { get; } = new("header", 22,
    [
        .. Add("connection", "keep-alive", "close", "Upgrade, HTTP2-Settings", ""),
        .. Add("keep-alive", "timeout=5"), .. Add("proxy-connection", "keep-alive"), .. Add("upgrade", "h2c"),
        .. Add("transfer-encoding", "chunked", "identity"), .. Add("http2-settings", "AAMAAABkAAQAAP__"),
        .. Replace("te", "gzip", "trailers, deflate", "Trailers", ""), Remove("te"), Repeat("te"),
        .. Add("host", "localhost:2379", "other.test", "/run/etcd.sock", ""),
        Twice("host", "a.test", "b.test"), Twice("cookie", "a=1", "b=2"), Twice("user-agent", "a", "b"),
        .. Add("Token", "abc"), .. Add("X-Request-ID", "1"), .. Add("", "abc"), .. Add("x note", "abc"),
        .. Add("x-note ", "abc"), .. Add("x-note:", "abc"), .. Add(NonAscii, "abc"), .. Add("x_note.1", "abc"),
        .. Add("token", "abc\n", "abc\r\n"),
        .. Add(
            "x-note", "a\r\n b", "a\rb", "a\0b", "a\u0001b", "a\u007fb", " abc", "abc ", "\tabc\t", " ", "", NonAscii,
            NotUtf8, new string('x', 4050), new string('x', 17_000), new string('x', 100_000)),
        .. Add("user-agent", NonAscii, NotUtf8), .. Add("trace-bin", "AAEC", "AAE=", "not base64!"),
        .. Add("expect", "100-continue"), .. Add("trailer", "checksum"), .. Add("grpc-status", "0"),
        .. Add("grpc-encoding", "identity", "snappy", ""), .. Add("grpc-accept-encoding", "br, identity", ""),
        .. Add("grpc-timeout", "", "soon", "100", "100s", "100.5S", "123456789S", " 100S", "99999999H", "00000100S"),
        Twice("grpc-timeout", "100S", "200S"),
        .. Replace(
            "content-type", "application/grpc+proto", "application/grpc; charset=utf-8", "Application/GRPC",
            "application/json", ""),
        Remove("content-type"), Repeat("content-type"),
        Edit("200 fields", static (_, fields) =>
            fields.AddRange(Enumerable.Range(0, 200).Select(static n => new Field($"x-note-{n}", "abc")))),
    ]);

    public static StepKind Lengths { get; } = new("content-length", 4,
    [
        Length("correct", 0), Length("too small", -1), Length("too large", 1), Length("repeated", 0, 0),
        Length("contradictory", 0, 1), .. Add("content-length", "0", "-1", "", "abc", "99999999999999999999"),
    ]);

    public static StepKind PseudoHeaders { get; } = new("pseudo-header", 12,
    [
        .. new[] { ":method", ":scheme", ":path" }.Select(Remove),
        .. new[] { ":method", ":scheme", ":path", ":authority" }.SelectMany(static name => new[]
        {
            Repeat(name),
            Edit($"{name} after a regular field", (_, fields) =>
            {
                Field moved = fields.Find(field => field.Name == name);
                fields.Remove(moved);
                fields.Add(moved);
            }),
        }),
        Edit("reverse order", static (_, fields) => fields.Reverse(0, 4)),
        Edit("no fields", static (_, fields) => fields.Clear()),
        .. new Field[] { new(":status", "200"), new(":protocol", "websocket"), new(":host", "a"), new(":Path", "/") }
            .Select(static field => Edit($"{field}", (_, fields) => fields.Insert(4, field))),
        .. Replace(":method", "GET", "PUT", "HEAD", "OPTIONS", "CONNECT", "post", "PO ST", ""),
        .. Replace(":scheme", "http", "https", "HTTP", "grpc", "unix", "1 2", ""),
        .. Replace(
            ":path", "", "/", "etcdserverpb.KV/Range", "//etcdserverpb.KV/Range", "/etcdserverpb.KV/Range/",
            "/etcdserverpb.KV/Range?a=1", "/etcdserverpb.KV/Range#a", "/etcdserverpb.KV%2FRange", "/%00", "/%zz",
            "/a/../etcdserverpb.KV/Range", "http://localhost/etcdserverpb.KV/Range", "/etcdserverpb.KV/Range ",
            "/etcdserverpb.KV/Range\n", $"/{NonAscii}", $"/{NotUtf8}", "/" + new string('a', 10_000)),
        // net/http answers this path with "Connection: close".
        Replace(":path", "*").Single() with { Harmless = Ports.Cleartext },
    ]);

    private static IEnumerable<Step> Add(string name, params string[] values) =>
        values.Select(value => Edit(Describe(name, value), (_, fields) => fields.Add(new(name, value))));

    private static IEnumerable<Step> Replace(string name, params string[] values) =>
        values.Select(value => Edit(Describe(name, value), (_, fields) => Set(fields, name, value)));

    private static Step Twice(string name, string first, string second) =>
        Edit($"{name} with two values", (_, fields) => fields.AddRange(new(name, first), new(name, second)));

    private static Step Remove(string name) =>
        Edit($"no {name}", (_, fields) => fields.RemoveAll(field => field.Name == name));

    private static Step Repeat(string name) => Edit($"{name} twice", (_, fields) =>
    {
        int at = fields.FindIndex(field => field.Name == name);
        fields.Insert(at, fields[at]);
    });

    private static Step Length(string name, params int[] errors) => Edit(name, (_, fields) => fields.AddRange(
        errors.Select(static error => new Field("content-length", $"{Request.Range.Body.Length + error}"))));

    private static string Describe(string name, string value) =>
        $"{Field.Printable(name)}: '{Field.Printable(value)}'";

    private static void Set(List<Field> fields, string name, string value) =>
        fields[fields.FindIndex(field => field.Name == name)] = new(name, value);

    private static string RandomText(Random random, int end) => string.Concat(
        Enumerable.Range(0, random.Next(1, 40)).Select(_ => (char)random.Next(' ', end)).Where(static c => c != 0x7f));

    private static Step Edit(string name, Action<Caller, List<Field>> edit) => new(name, async caller =>
    {
        List<Field> fields = caller.Headers(Request.Range);
        edit(caller, fields);
        // After a field that Go's framer rejects, CONTINUATION is a connection error. So is DATA in net/http, which
        // still considers the stream idle.
        bool isRejected = IsRejectedByGo(fields);
        bool hasBody = !(isRejected && caller.Port == Ports.Tls);
        HeaderStyle style = HeaderStyle.Choose(caller.Random) with { LastCut = isRejected ? 1 : int.MaxValue };
        foreach (HeaderStyle each in new[] { style, HeaderStyle.Usual })
        {
            Call call = caller.Open(fields, each, isLast: !hasBody);
            if (hasBody)
                await caller.SendAsync(call, Request.Range.Body, isLast: true);
            await caller.JudgeAsync(call);
        }
    });

    private static bool IsRejectedByGo(List<Field> fields)
    {
        string[] pseudo = [.. fields.Select(static field => field.Name).TakeWhile(static name => name is [':', ..])];
        return pseudo.Intersect([":method", ":scheme", ":path", ":authority", ":protocol"]).Count() < pseudo.Length
            || fields.Skip(pseudo.Length).Any(static field => field.Name == "" || !field.Name.All(IsNameCharacter))
            || fields.Exists(static field => field.Value.Any(static c => c is (< ' ' and not '\t') or '\u007f'));
    }

    private static bool IsNameCharacter(char c) => c is (>= 'a' and <= 'z') or (>= '0' and <= '9') or '-' or '_' or '.';
}
