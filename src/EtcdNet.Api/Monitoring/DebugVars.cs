using System.Globalization;
using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using EtcdNet.Api.Http;
using EtcdNet.Core.Consensus.Proposals;
using EtcdNet.Platform;
using Microsoft.AspNetCore.Http;

namespace EtcdNet.Api.Monitoring;

/// <summary>
/// Serves <c>/debug/vars</c>: the command line, memory use and Raft status, named as in Go's expvar. Values that only
/// the leader or the Go runtime has are omitted.
/// </summary>
/// <param name="status">Returns the Raft status.</param>
/// <param name="arguments">The arguments to show after the program. Anyone can read them.</param>
internal sealed class DebugVars(Func<ConsensusStatus> status, IEnumerable<string> arguments)
{
    private static readonly JsonWriterOptions Options = new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };

    public void Handle(HttpContext context)
    {
        if (!HttpResponseWriter.AllowGet(context)) return;
        HttpResponseWriter.Write(context, StatusCodes.Status200OK, "application/json; charset=utf-8", Text());
    }

    private string Text()
    {
        using var buffer = new MemoryStream();
        using (var json = new Utf8JsonWriter(buffer, Options))
        {
            json.WriteStartObject();
            json.WriteStartArray("cmdline");
            foreach (var argument in Environment.GetCommandLineArgs().Take(1).Concat(arguments))
                json.WriteStringValue(argument);
            json.WriteEndArray();
            json.WriteNumber("file_descriptor_limit", (ulong)ProcFile.FileDescriptorLimit());
            WriteMemory(json);
            WriteRaft(json, status());
            json.WriteEndObject();
        }
        return Encoding.UTF8.GetString(buffer.ToArray()) + "\n";
    }

    private static void WriteMemory(Utf8JsonWriter json)
    {
        var memory = GC.GetGCMemoryInfo();
        var live = GC.GetTotalMemory(forceFullCollection: false);
        json.WriteStartObject("memstats");
        json.WriteNumber("Alloc", live);
        json.WriteNumber("TotalAlloc", GC.GetTotalAllocatedBytes());
        json.WriteNumber("Sys", memory.TotalCommittedBytes);
        json.WriteNumber("HeapAlloc", live);
        json.WriteNumber("HeapSys", memory.TotalCommittedBytes);
        json.WriteNumber("HeapInuse", memory.HeapSizeBytes);
        json.WriteNumber("PauseTotalNs", (long)GC.GetTotalPauseDuration().TotalNanoseconds);
        json.WriteNumber("NumGC", GC.CollectionCount(0));
        json.WriteBoolean("EnableGC", true);
        json.WriteEndObject();
    }

    private static void WriteRaft(Utf8JsonWriter json, ConsensusStatus raft)
    {
        json.WriteStartObject("raft.status");
        json.WriteString("id", Hex(raft.MemberId));
        json.WriteNumber("term", raft.Term);
        json.WriteNumber("commit", raft.CommitIndex);
        json.WriteString("lead", Hex(raft.Leader));
        json.WriteString("raftState", raft.IsLeader ? "StateLeader" : "StateFollower");
        json.WriteNumber("applied", raft.AppliedIndex);
        json.WriteEndObject();
    }

    private static string Hex(ulong id) => id.ToString("x", CultureInfo.InvariantCulture);
}
