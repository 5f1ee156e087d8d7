using System.Runtime.CompilerServices;

namespace EtcdNet.Raft.Tests.Traces;

/// <summary>
/// Replays traces and compares their exact output. The project's own scripts always run. etcd's traces run if their
/// directory exists: ETCD_RAFT_TESTDATA, or else <c>../shared/raft-testdata</c> relative to the repository.
/// </summary>
public sealed class TraceTests
{
    private const string Variable = "ETCD_RAFT_TESTDATA";

    /// <summary>
    /// If this variable is set, the actual output replaces the expected output in the project's scripts. Review the
    /// diff before committing.
    /// </summary>
    private const string RewriteVariable = "ETCDNET_REWRITE_SCRIPTS";

    public static TheoryData<string> OwnScripts => Files(Path.Combine(AppContext.BaseDirectory, "scripts"));

    public static TheoryData<string> EtcdTraces => Files(EtcdDirectory());

    [Theory]
    [MemberData(nameof(OwnScripts))]
    public void Own_script_prints_what_it_says(string file)
    {
        if (string.IsNullOrEmpty(Environment.GetEnvironmentVariable(RewriteVariable)))
            Replay(Path.Combine(AppContext.BaseDirectory, "scripts"), file);
        else
            Rewrite(Path.Combine(SourceDirectory(), "../scripts", file), TraceFor(file));
    }

    [Theory]
    [MemberData(nameof(EtcdTraces))]
    public void Etcd_trace_prints_the_same(string file)
    {
        Assert.SkipWhen(
            file.Length == 0 && string.IsNullOrEmpty(Environment.GetEnvironmentVariable(Variable)),
            $"needs the traces of etcd-io/raft; set {Variable} to their directory");
        Assert.True(file.Length > 0, $"no traces in {EtcdDirectory()}");
        Replay(EtcdDirectory(), file);
    }

    [Fact]
    public void An_unknown_command_fails()
    {
        var block = new TraceBlock(1, 0..0, "no-such-command", [], "", "ok\n");
        Assert.Equal("unknown command\n", new InteractionTrace().Run(block));
    }

    private static void Replay(string directory, string file)
    {
        var path = Path.Combine(directory, file);
        var trace = TraceFor(file);
        var blocks = 0;
        foreach (var block in TraceReader.Read(path))
        {
            blocks++;
            var actual = trace.Run(block);
            Assert.True(block.Expected == actual, $"{path}:{block.Line}: {block.Command}\n--- expected\n{block.Expected}--- actual\n{actual}");
        }

        Assert.True(blocks > 0, $"{path} holds no commands");
    }

    private static void Rewrite(string path, ITrace trace)
    {
        var lines = File.ReadAllLines(path);
        var rewritten = new List<string>();
        var copied = 0;
        foreach (var block in TraceReader.Read(path).ToList())
        {
            rewritten.AddRange(lines[copied..block.Answer.Start.Value]);
            rewritten.AddRange(trace.Run(block).TrimEnd('\n').Split('\n'));
            copied = block.Answer.End.Value;
        }

        rewritten.AddRange(lines[copied..]);
        File.WriteAllLines(path, rewritten);
    }

    private static ITrace TraceFor(string file) => Path.GetDirectoryName(file) switch
    {
        "quorum" => new QuorumTrace(),
        "confchange" => new ConfChangeTrace(),
        "interaction" => new InteractionTrace(),
        var other => throw new InvalidOperationException($"no runner for traces in '{other}'"),
    };

    /// <summary>
    /// Returns all files below the directory, or one empty name if there are none, because a theory needs data.
    /// </summary>
    private static TheoryData<string> Files(string directory)
    {
        var data = new TheoryData<string>();
        if (Directory.Exists(directory))
        {
            foreach (var path in Directory.EnumerateFiles(directory, "*.txt", SearchOption.AllDirectories).Order(StringComparer.Ordinal))
                data.Add(Path.GetRelativePath(directory, path));
        }

        if (data.Count == 0)
            data.Add("");
        return data;
    }

    private static string EtcdDirectory() =>
        Environment.GetEnvironmentVariable(Variable) is { Length: > 0 } configured ? configured
            : Path.GetFullPath(Path.Combine(SourceDirectory(), "../../../../shared/raft-testdata"));

    private static string SourceDirectory([CallerFilePath] string file = "") => Path.GetDirectoryName(file)!;
}
