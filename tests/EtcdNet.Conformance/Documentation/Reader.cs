using EtcdNet.Conformance.Packages;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Documentation;

/// <summary>
/// Follows a page: types its code blocks in order, in a copy of this system that has nothing but itself to talk to. It plays the other machines, too: 127.0.0.2 is 10.0.0.2.
/// </summary>
/// <param name="root">The copy.</param>
/// <param name="folder">Where the reader begins.</param>
/// <param name="marks">The commands that are not simply typed.</param>
internal sealed class Reader(ThrowawayRoot root, string folder, params Mark[] marks)
{
    /// <summary>
    /// One block in a shell of its own, which goes on in the folder and with the variables of the last one. $1: the output, $2: the folder, $3: the block.
    /// Whoever asks for a password gets "secret". Ctrl+C ends the program and not the shell, whose own death by a signal nsenter may report as exit code 1.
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

    /// <summary>Exit code of a program that Ctrl+C has ended.</summary>
    private const int Interrupted = 130;

    private const string Leave = "\n{ export -p; printf 'cd %q\\n' \"$PWD\"; } > /tmp/terminal";

    private static readonly TimeSpan s_limit = TimeSpan.FromMinutes(3);

    private readonly HashSet<Mark> _seen = [];
    private readonly List<(string Name, string Group, string Output, Task<CommandResult> End)> _running = [];
    private int _typed;

    /// <summary>Runs the pages in order, in one shell environment, and checks that every mark was used.</summary>
    public async Task FollowAsync(string[] pages)
    {
        foreach (string page in pages)
            await RunPageAsync(page, await File.ReadAllTextAsync(Path.Combine(PackageScript.Repository, page)));
        Assert.Empty(marks.Except(_seen));
    }

    /// <summary>Runs a string as if it were a page, and checks that every mark was used.</summary>
    public async Task FollowAsync(string page, string text)
    {
        await RunPageAsync(page, text);
        Assert.Empty(marks.Except(_seen));
    }

    private async Task RunPageAsync(string page, string text)
    {
        string[] lines = text.Replace(",http://127.0.0.1:2379", "", StringComparison.Ordinal).Replace("10.0.0.", "127.0.0.", StringComparison.Ordinal).Split('\n');
        foreach (IGrouping<string, CodeBlock> section in CodeBlock.Read(lines).GroupBy(static block => block.Section))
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

    /// <summary>A configuration is what a member would take.</summary>
    private static string[] AsFile(CodeBlock block) => [$"cat > /tmp/page.yml <<'END'\n{string.Join('\n', block.Lines)}\nEND", "check --config-file /tmp/page.yml"];

    /// <summary>The lines of a block, each with those that continue it. Flags alone, one in each line, are one command.</summary>
    private static IEnumerable<string> Commands(IReadOnlyList<string> lines)
    {
        if (lines.All(static line => line.StartsWith("--", StringComparison.Ordinal)))
            return [string.Join(' ', lines)];
        return string.Join('\n', lines).Replace("\\\n", "\0", StringComparison.Ordinal).Split('\n').Select(static line => line.Replace("\0", "\\\n", StringComparison.Ordinal));
    }

    private async Task RunAsync(string text, string? until, string name)
    {
        string output = $"/tmp/output-{++_typed}";
        // A terminal's shell heeds Ctrl+C, even if the tests run in the background of a script, which does not.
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

    /// <summary>Ctrl+C in each terminal where something runs, the last one first: a client whose server has gone may end with an error of its own.</summary>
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
