using System.Text;
using System.Text.Json;
using EtcdNet.Core.Audit;
using EtcdNet.Core.Calls;
using EtcdNet.Core.Logging;
using EtcdNet.Observability;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Auth;
using EtcdNet.StateMachine.Errors;
using EtcdNet.Testing;
using Google.Protobuf;
using Serilog.Events;

namespace EtcdNet.Host.Tests.Logging;

/// <summary>Tests which audit lines a write leaves, in the audit log and in the ordinary log.</summary>
public sealed class KeyAuditTests : IDisposable
{
    private static readonly CallContext s_call = new() { CertificateUser = "laptop", Remote = "127.0.0.1:9" };

    private readonly ManualTimeProvider _time = new();
    private readonly List<byte[]> _lines = [];
    private readonly StringWriter _ordinary = new();
    private readonly ServerLog _log;
    private KeyAudit _audit;

    public KeyAuditTests()
    {
        _log = ServerLog.ToWriter(_ordinary, LogEventLevel.Information);
        _audit = Create(_lines.Add);
    }

    private JsonElement[] Lines => [.. _lines.Select(static line => JsonElement.Parse(line))];

    private JsonElement[] Ordinary => [.. _ordinary.ToString().Split('\n', StringSplitOptions.RemoveEmptyEntries)
        .Select(static line => JsonElement.Parse(line))];

    public void Dispose()
    {
        _log.Dispose();
        _ordinary.Dispose();
    }

    [Fact]
    public async Task A_deletion_has_the_same_fields_in_both_logs()
    {
        await DeleteAsync("/app/", "/app0", 100);

        const string Fields = """
            "member":"m","history":"abc","change":"DeleteRange","user":"alice","certificate":"laptop",
            "remote":"127.0.0.1:9","outcome":"ok","revision":7,"deleted":100,
            "changes":[{"op":"delete","key":"/app/","range-end":"/app0","count":100}]}
            """;
        string expected = "\"msg\":\"audit\"," + Fields.ReplaceLineEndings("");
        Assert.EndsWith(expected + "\n", Encoding.UTF8.GetString(Assert.Single(_lines)), StringComparison.Ordinal);
        Assert.EndsWith(expected, Assert.Single(Ordinary).GetRawText(), StringComparison.Ordinal);
        Assert.Equal(Text(Ordinary[0], "ts"), Text(Lines[0], "ts"));
    }

    [Fact]
    public async Task A_transaction_lists_what_ran_and_adds_up_its_deletions()
    {
        var inner = new TxnRequest { Success = { Delete("b"), Delete("missing") }, Failure = { Put("no") } };
        var request = new TxnRequest
        {
            Success = { Delete("neither") },
            Failure =
            {
                Delete("a"), new RequestOp { RequestRange = new() }, new RequestOp { RequestTxn = inner }, Put("c"),
            },
        };
        var nested = new TxnResponse { Succeeded = true, Responses = { Deleted(1), Deleted(0) } };
        await SucceedAsync(new() { Txn = request }, new TxnResponse
        {
            Header = new() { Revision = 7 },
            Responses = { Deleted(1), new ResponseOp(), new ResponseOp { ResponseTxn = nested }, new ResponseOp() },
        });

        Assert.Equal(["a", "b", "c"], Keys(Assert.Single(Lines)));
        Assert.Equal(["a", "b"], Keys(Assert.Single(Ordinary)));
        Assert.Equal(2, Ordinary[0].GetProperty("deleted").GetInt32());
    }

    [Fact]
    public async Task Exclusions_hide_single_keys_but_no_range()
    {
        await SucceedAsync(new() { Put = Put("/noise/a").RequestPut }, new PutResponse { Header = new() });
        await DeleteAsync("/noise/a", "", 1);
        await DeleteAsync("/empty/", "/empty0", 0);
        await DeleteAsync("/noise/", "/noise0", 1);

        Assert.Equal(["/noise/"], Keys(Assert.Single(Lines)));
        Assert.Empty(Ordinary);
    }

    [Fact]
    public async Task Failures_are_unknown_denied_or_not_recorded()
    {
        var request = new TxnRequest { Success = { Delete("a", "b") }, Failure = { Put("c") } };
        EtcdException tooLarge = new(Protocol.GrpcStatus.ResourceExhausted, "applied") { Limit = Limit.ResponseSize };
        foreach (Exception error in (Exception[])
        [
            EtcdError.Timeout.ToException(), EtcdError.DeadlineExceeded.ToException(), tooLarge,
            new OperationCanceledException(), EtcdError.PermissionDenied.ToException(),
            EtcdError.NoSpace.ToException(), EtcdError.NoLeader.ToException(),
        ])
            await FailAsync(new() { Txn = request }, error);

        Assert.Equal(
            ["unknown", "unknown", "unknown", "unknown", "denied"], Lines.Select(static line => Text(line, "outcome")));
        Assert.All(Lines, static line => Assert.Equal(["a", "c"], Keys(line)));
        Assert.Equal("bob", Text(Lines[^1], "user"));
        Assert.Equal(Enumerable.Repeat("unknown", 4), Ordinary.Select(static line => Text(line, "outcome")));
    }

    [Fact]
    public async Task Denials_cannot_flood_the_audit_log()
    {
        var request = new TxnRequest { Success = { Enumerable.Repeat(Put(new string('k', 5000)), 100) } };
        for (int i = 0; i < 150; i++)
            await FailAsync(new() { Txn = request }, EtcdError.UserEmpty.ToException());
        _time.Advance(LogThrottle.DefaultWindow);
        await FailAsync(new() { Txn = request }, EtcdError.InvalidAuthToken.ToException());

        Assert.Equal(101, _lines.Count);
        Assert.Equal(50, Lines[^1].GetProperty("omitted").GetInt32());
        Assert.All(_lines, static line => Assert.InRange(line.Length, 1, 2048));
    }

    [Fact]
    public async Task Forbidden_writes_that_time_out_are_limited_as_denials_are()
    {
        var request = new TxnRequest { Success = { Enumerable.Repeat(Put(new string('k', 5000)), 100) } };
        for (int i = 0; i < 150; i++)
        {
            await FailAsync(
                new() { Header = new() { Username = "reader" }, Txn = request },
                EtcdError.DeadlineExceeded.ToException());
        }
        _time.Advance(2 * LogThrottle.DefaultWindow);

        Assert.Equal(100, _lines.Count);
        Assert.All(_lines, static line => Assert.InRange(line.Length, 1, 2048));
        Assert.Equal("omitted 50 audit lines of forbidden writes", Text(Assert.Single(Ordinary), "msg"));
    }

    [Fact]
    public async Task An_interrupted_revocation_is_logged_without_a_flag()
    {
        _audit = Create(null);
        await FailAsync(new() { LeaseRevoke = new() { ID = 255 } }, new OperationCanceledException());

        Assert.Equal("unknown ff", $"{Text(Assert.Single(Ordinary), "outcome")} {Text(Ordinary[0], "lease")}");
    }

    [Fact]
    public async Task Frequent_small_deletions_are_sampled_and_hide_no_large_one()
    {
        _audit = Create(null);
        for (int i = 0; i < 500; i++)
            await DeleteAsync("/small/", "/small0", 2);
        await DeleteAsync("/large/", "/large0", 100);
        _time.Advance(2 * LogThrottle.DefaultWindow);

        Assert.Equal(LogThrottle.DefaultLines + 2, Ordinary.Length);
        Assert.Equal(["/large/"], Keys(Ordinary[^2]));
        Assert.Equal("omitted 480 audit lines of deletions", Text(Ordinary[^1], "msg"));
    }

    [Fact]
    public async Task Any_request_gives_one_bounded_and_printable_line_that_accounts_for_each_change()
    {
        var random = new Random(1);
        for (int round = 0; round < 40; round++)
        {
            byte[] bytes = new byte[round % 4 == 0 ? 1 << 20 : random.Next(1, 2000)];
            random.NextBytes(bytes);
            var put = new RequestOp { RequestPut = new() { Key = ByteString.CopyFrom(bytes) } };
            int count = round % 3 == 0 ? 10_000 : random.Next(1, 50);
            var request = new InternalRaftRequest
            {
                Header = new() { Username = Encoding.UTF8.GetString(bytes) },
                Txn = new() { Success = { Enumerable.Repeat(put, count) } },
            };
            await FailAsync(request, EtcdError.Timeout.ToException());

            Assert.InRange(_lines[^1].Length, 1, 700 << 10);
            Assert.Single(Encoding.UTF8.GetString(_lines[^1]), char.IsControl);
            JsonElement line = JsonElement.Parse(_lines[^1]);
            int unlisted = line.TryGetProperty("unlisted-changes", out JsonElement rest) ? rest.GetInt32() : 0;
            Assert.Equal(count, Keys(line).Length + unlisted);
            Assert.DoesNotContain(Keys(line)[0] + Text(line, "user"), char.IsControl);
        }
    }

    [Fact]
    public void Without_an_audit_log_the_usual_writes_allocate_nothing()
    {
        KeyAudit audit = Create(null);
        InternalRaftRequest[] requests =
        [
            new() { Put = Put("a").RequestPut }, new() { DeleteRange = Delete("a").RequestDeleteRange },
            new() { Txn = new() { Success = { Put("a"), Delete("b") }, Failure = { Delete("c") } } },
        ];
        var pending = new ValueTask<IMessage>(new TaskCompletionSource<IMessage>().Task);
        Assert.True(AreUnwatched());
        long before = GC.GetAllocatedBytesForCurrentThread();
        bool areUnwatched = AreUnwatched();
        Assert.Equal(before, GC.GetAllocatedBytesForCurrentThread());
        Assert.True(areUnwatched);

        bool AreUnwatched()
        {
            bool result = true;
            foreach (InternalRaftRequest request in requests)
                result &= audit.WatchAsync(pending, request, s_call).AsTask() == pending.AsTask();
            return result;
        }
    }

    private static string Text(JsonElement line, string name) => line.GetProperty(name).GetString()!;

    private static string[] Keys(JsonElement line) =>
        [.. line.GetProperty("changes").EnumerateArray().Select(static change => Text(change, "key"))];

    private static RequestOp Put(string key) => new() { RequestPut = new() { Key = ByteString.CopyFromUtf8(key) } };

    private static RequestOp Delete(string key, string end = "") => new()
    {
        RequestDeleteRange = new() { Key = ByteString.CopyFromUtf8(key), RangeEnd = ByteString.CopyFromUtf8(end) },
    };

    private static ResponseOp Deleted(long count) =>
        new() { ResponseDeleteRange = new() { Header = new() { Revision = 7 }, Deleted = count } };

    private KeyAudit Create(Action<byte[]>? output) => new(
        output, ["/noise/"], new AuditFormatter("m", static () => 0xabc, _time),
        static _ => ValueTask.FromResult(new Caller("bob", 1)), _time, _log.Logger)
    {
        Authorize = static request =>
        {
            if (request.Header?.Username == "reader")
                throw EtcdError.PermissionDenied.ToException();
        },
    };

    private Task DeleteAsync(string key, string end, long count) =>
        SucceedAsync(new() { DeleteRange = Delete(key, end).RequestDeleteRange }, Deleted(count).ResponseDeleteRange);

    private async Task SucceedAsync(InternalRaftRequest request, IMessage response)
    {
        request.Header = new() { Username = "alice" };
        Assert.Same(response, await _audit.WatchAsync(ValueTask.FromResult(response), request, s_call));
    }

    private async Task FailAsync(InternalRaftRequest request, Exception error) => await Assert.ThrowsAsync(
        error.GetType(), () => _audit.WatchAsync(ValueTask.FromException<IMessage>(error), request, s_call).AsTask());
}
