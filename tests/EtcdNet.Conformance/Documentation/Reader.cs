using EtcdNet.Conformance.Packages;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Documentation;

/// <summary>
/// Runs a page's code blocks in order in a network-isolated copy of this system. The copy also acts as the other
/// machines: 127.0.0.2 stands for 10.0.0.2.
/// </summary>
/// <param name="root">The copy of the system.</param>
/// <param name="folder">The initial working directory.</param>
/// <param name="marks">The commands that need special handling.</param>
internal sealed class Reader(ThrowawayRoot root, string folder, params Mark[] marks)
{
    /// <summary>
    /// Runs one block in a new shell with the previous block's directory and variables. The arguments are the output
    /// file, the directory and the block. Password prompts get "secret". Ctrl+C stops only the program, because nsenter
    /// may report a shell killed by a signal as exit code 1.
    /// </summary>
    private const string Shell = """
        exec 3>&1 > "$1" 2>&1
        echo $$ >&3
        exec 3>&- < <(printf 'secret\n%.0s' {1..10})
        set -eo pipefail
        trap : INT
        type sudo > /dev/null 2>&1 || sudo() { "$@"; }
        check() { etcdnet config check "$@" || [ $? = 3 ]; }
        cd "$2"
        if [ -e /tmp/terminal ]; then . /tmp/terminal; fi
        eval "$3"
        """;

    /// <summary>The exit code of a program stopped by Ctrl+C.</summary>
    private const int Interrupted = 130;

    private const string Leave = "\n{ export -p; printf 'cd %q\\n' \"$PWD\"; } > /tmp/terminal";

    private const string Except = " except #";

    private static readonly TimeSpan s_limit = TimeSpan.FromMinutes(3);

    private readonly HashSet<Mark> _seen = [];
    private readonly List<(string Name, string Group, string Output, Task<CommandResult> End)> _running = [];
    private int _typed;

    /// <summary>Runs the pages in order, in one shell environment, and checks that every mark was used.</summary>
    /// <param name="pages">
    /// Paths relative to the repository root. "PATH#HEADING" runs only that section, and "PATH except #HEADING" runs
    /// all other sections.
    /// </param>
    public async Task FollowAsync(string[] pages)
    {
        foreach (string page in pages)
        {
            string[] parts = page.Split([Except, "#"], StringSplitOptions.None);
            string text = await File.ReadAllTextAsync(Path.Combine(PackageScript.Repository, parts[0]));
            List<CodeBlock> blocks = Blocks(text);
            if (parts is [_, string heading])
            {
                var byMatch = blocks.ToLookup(block => block.Section.TrimStart('#', ' ') == heading);
                Assert.True(byMatch.Contains(true), $"{parts[0]} has no commands under the heading '{heading}'");
                blocks = [.. byMatch[!page.Contains(Except, StringComparison.Ordinal)]];
            }
            await RunPageAsync(parts[0], blocks);
        }
        Assert.Empty(marks.Except(_seen));
    }

    /// <summary>Runs a string as if it were a page, and checks that every mark was used.</summary>
    public async Task FollowAsync(string page, string text)
    {
        await RunPageAsync(page, Blocks(text));
        Assert.Empty(marks.Except(_seen));
    }

    private static List<CodeBlock> Blocks(string text) => CodeBlock.Read(text
        .Replace(",http://127.0.0.1:2379", "", StringComparison.Ordinal)
        .Replace("10.0.0.", "127.0.0.", StringComparison.Ordinal).Split('\n'));

    private async Task RunPageAsync(string page, List<CodeBlock> blocks)
    {
        foreach (IGrouping<string, CodeBlock> section in blocks.GroupBy(static block => block.Section))
        {
            // A "text" block shows output and is not a command.
            foreach (CodeBlock block in section.Where(static block => block.Language != "text"))
                await TypeAsync(block, $"{page}:{block.Line}");
            await InterruptAsync();
        }
    }

    private async Task TypeAsync(CodeBlock block, string name)
    {
        var commands = new List<string>();
        string? until = null;
        foreach (string command in block.Language == "yaml" ? AsFile(block) : Commands(block.Lines))
        {
            Assert.True(until is null, $"{name}: nobody gets to what follows a command that does not end: {command}");
            Mark? mark = marks.SingleOrDefault(mark => command.StartsWith(mark.Start, StringComparison.Ordinal));
            if (mark is not null)
                _seen.Add(mark);
            commands.AddRange(mark is null ? [command] : mark.Apply(command));
            until = mark?.Until;
        }
        if (commands.Count > 0)
            await RunAsync(string.Join('\n', commands), until, name);
    }

    /// <summary>Returns commands that validate a block as a configuration file.</summary>
    private static string[] AsFile(CodeBlock block) => [$"cat > /tmp/page.yml <<'END'\n{string.Join('\n', block.Lines)}\nEND", "check --config-file /tmp/page.yml"];

    /// <summary>
    /// Splits a block into commands and joins continuation lines. A block of only flags is one command.
    /// </summary>
    private static IEnumerable<string> Commands(IReadOnlyList<string> lines)
    {
        if (lines.All(static line => line.StartsWith("--", StringComparison.Ordinal)))
            return [string.Join(' ', lines)];
        return string.Join('\n', lines).Replace("\\\n", "\0", StringComparison.Ordinal).Split('\n').Select(static line => line.Replace("\0", "\\\n", StringComparison.Ordinal));
    }

    private async Task RunAsync(string text, string? until, string name)
    {
        string output = $"/tmp/output-{++_typed}";
        // Restore SIGINT, which is ignored when the tests run in the background of a script.
        Command shell = root.Start("env", "--default-signal=INT", "setsid", "--wait", "bash", "-c", Shell, "bash", output, folder, until is null ? text + Leave : text);
        string group = (await shell.ReadLineAsync()).Trim();
        Task<CommandResult> end = shell.FinishAsync(s_limit);
        if (until is null)
        {
            int code = (await end).ExitCode;
            Assert.True(code == 0, $"{name} exited with {code}: {Output()}");
            return;
        }
        _running.Add((name, group, output, end));
        await Deadline.UntilAsync(() => Task.FromResult(end.IsCompleted || Output().Contains(until, StringComparison.Ordinal)), s_limit);
        Assert.False(end.IsCompleted, $"{name} has ended: {Output()}");

        string Output() => File.ReadAllText(root.PathOf(output));
    }

    /// <summary>
    /// Sends Ctrl+C to all running commands, newest first, because a client may fail if its server stops before it.
    /// </summary>
    private async Task InterruptAsync()
    {
        foreach ((string name, string group, string output, Task<CommandResult> end) in Enumerable.Reverse(_running))
        {
            await root.SucceedAsync("kill", "-INT", "--", $"-{group}");
            int code = (await end).ExitCode;
            Assert.True(code is 0 or Interrupted, $"{name} exited with {code}: {File.ReadAllText(root.PathOf(output))}");
        }
        _running.Clear();
    }
}
