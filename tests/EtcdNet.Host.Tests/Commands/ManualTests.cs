using System.Diagnostics;
using EtcdNet.Cli.Commands;
using EtcdNet.Configuration.Flags;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Host.Tests.Commands;

/// <summary>
/// Checks that the completion scripts and the man page are complete, and that the tools that read them report no
/// errors.
/// </summary>
public sealed class ManualTests
{
    [Theory]
    [InlineData("snapshot", "etcdnet", "snap")]
    [InlineData("save list status verify restore", "etcdnet", "snapshot", "")]
    [InlineData("simple json table fields", "etcdnet", "snapshot", "status", "f", "-w", "")]
    [InlineData("json", "etcdnet", "health", "--write-out", "=", "j")]
    [InlineData("--members", "etcdnet", "local-cluster", "--mem")]
    [InlineData("bash zsh fish", "etcdnet", "completion", "")]
    [InlineData("--quota-backend-bytes", "etcdnet", "--name", "a", "--quota-backend-b")]
    [InlineData("--show-defaults", "etcdnet", "config", "check", "--show")]
    [InlineData("", "etcdnet", "--data-dir", "")]
    public async Task Bash_completes(string expected, params string[] words)
    {
        string script = $"{ShellCompletion.For("bash")}\nCOMP_WORDS=(\"$@\"); COMP_CWORD=$(($# - 1)); _etcdnet; echo \"${{COMPREPLY[*]}}\"";
        (string output, string error) = await RunAsync("bash", ["-c", script, "bash", .. words], "");
        Assert.Equal((expected + "\n", ""), (output, error));
    }

    [Fact]
    public void Every_shell_is_told_of_every_command_and_flag()
    {
        Assert.All(ShellCompletion.Shells, static shell =>
        {
            string script = ShellCompletion.For(shell);
            string dashes = shell == "fish" ? "-l " : "--";
            Assert.All(CommandTable.All, command =>
            {
                // In fish, a subcommand without flags appears only among the words of its group.
                if (shell == "fish" && command.Flags.Count == 0 && command.Name.Split(' ') is [var group, var word])
                    Assert.Matches($@"__etcdnet_at {group}' -a '[^']*\b{word}\b", script);
                else
                    Assert.Contains(command.Name, script, StringComparison.Ordinal);
                Assert.All(command.Flags, flag => Assert.Contains(dashes + flag.Name, script, StringComparison.Ordinal));
            });
            Assert.All(FlagTable.All.Where(static flag => flag.Status != FlagStatus.Removed), flag => Assert.Contains(dashes + flag.Name, script, StringComparison.Ordinal));
        });
    }

    [Fact]
    public async Task The_manual_page_has_every_flag_and_roff_no_complaint()
    {
        (string page, string error) = await RunAsync("groff", ["-man", "-Tutf8", "-ww", "-P-cbou"], ManualPage.Text());
        Assert.Equal("", error);
        page = string.Join(' ', page.Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries));
        Assert.All(CommandTable.All, command => Assert.Contains($"etcdnet {command.Name}", page, StringComparison.Ordinal));
        Assert.All(FlagTable.All.Where(static flag => flag.Status != FlagStatus.Removed), flag => Assert.Contains($"--{flag.Name} '", page, StringComparison.Ordinal));
    }

    private static async Task<(string Output, string Error)> RunAsync(string program, string[] arguments, string input)
    {
        using Process process = Process.Start(new ProcessStartInfo(Require.Program(program), arguments)
        {
            RedirectStandardInput = true, RedirectStandardOutput = true, RedirectStandardError = true,
        })!;
        Task<string> output = process.StandardOutput.ReadToEndAsync();
        Task<string> error = process.StandardError.ReadToEndAsync();
        await process.StandardInput.WriteAsync(input);
        process.StandardInput.Close();
        await process.WaitForExitAsync();
        return (await output, await error);
    }
}
