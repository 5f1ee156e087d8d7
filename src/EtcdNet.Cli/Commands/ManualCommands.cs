namespace EtcdNet.Cli.Commands;

/// <summary><c>etcdnet completion</c> and <c>etcdnet man</c>.</summary>
internal static class ManualCommands
{
    public static Command Completion { get; } = new("completion", string.Join('|', ShellCompletion.Shells), """
        Prints a shell completion script for commands, flags and values.
        Run 'source <(etcdnet completion bash)', and add that line to ~/.bashrc to keep it. For fish: 'etcdnet completion fish | source'.
        """, [], static call => PrintAsync(call, ShellCompletion.For(call.Words[0])));

    public static Command Man { get; } = new("man", "", """
        Prints the manual page with all commands and flags.
        Read it with 'etcdnet man | man -l -', or save it as /usr/local/share/man/man8/etcdnet.8.
        """, [], static call => PrintAsync(call, ManualPage.Text()));

    private static async Task<int> PrintAsync(CommandCall call, string text)
    {
        await call.Terminal.Output.WriteAsync(text).ConfigureAwait(false);
        return 0;
    }
}
