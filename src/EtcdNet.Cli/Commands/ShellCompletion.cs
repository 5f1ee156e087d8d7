using System.Text;
using EtcdNet.Configuration.Flags;
using EtcdNet.Operations.Diagnostics;

namespace EtcdNet.Cli.Commands;

/// <summary>The completions that are available after a command prefix.</summary>
/// <param name="Path">The prefix: a command, the first word of a group of commands, or empty.</param>
/// <param name="Words">The words that may follow.</param>
/// <param name="Flags">The flags that may follow.</param>
internal sealed record CompletionPlace(string Path, IReadOnlyList<string> Words, IReadOnlyList<Flag> Flags);

/// <summary>Generates shell completion scripts from the tables of commands and flags.</summary>
internal static class ShellCompletion
{
    /// <summary>The supported shells.</summary>
    public static string[] Shells { get; } = ["bash", "zsh", "fish"];

    /// <summary>The script for one of <see cref="Shells"/>.</summary>
    public static string For(string shell) => shell switch
    {
        "bash" => Bash(),
        "zsh" => Zsh(),
        _ => Fish(),
    };

    /// <summary>
    /// Returns all prefixes, most specific first: commands, then command groups, then the empty prefix.
    /// </summary>
    private static IEnumerable<CompletionPlace> Places()
    {
        Flag[] ofServer = [.. FlagTable.All.Where(static flag => flag.Status != FlagStatus.Removed)];
        foreach (Command command in CommandTable.All)
            yield return new(command.Name, command.WordChoices, command.TakesServerFlags ? [.. command.Flags, .. ofServer] : command.Flags);
        foreach (IGrouping<string, Command> group in CommandTable.All.Where(static command => command.Name.Contains(' ', StringComparison.Ordinal)).GroupBy(static command => command.Name.Split(' ')[0]))
            yield return new(group.Key, [.. group.Select(static command => command.Name.Split(' ')[1])], []);
        yield return new("", [.. CommandTable.All.Select(static command => command.Name.Split(' ')[0]).Distinct(), "help"], ofServer);
    }

    private static string Bash()
    {
        var text = new StringBuilder("""
            # Completes etcdnet in bash:  source <(etcdnet completion bash)
            _etcdnet() {
                local word=${COMP_WORDS[COMP_CWORD]} before=${COMP_WORDS[COMP_CWORD-1]} words= flags= values=
                # --flag=value comes as three words.
                if [[ $word == = ]]; then word=; elif [[ $before == = ]]; then before=${COMP_WORDS[COMP_CWORD-2]}; fi
                case "${COMP_WORDS[*]:1:COMP_CWORD-1} " in

            """);
        foreach (CompletionPlace place in Places())
        {
            text.Append($"        {Pattern(place)})\n            case $before in\n");
            foreach (Flag flag in place.Flags.Where(static flag => flag.Choices.Count > 0))
                text.Append($"                {string.Join('|', Names(flag))}) values='{string.Join(' ', flag.Choices)}' ;;\n");
            if (PlainValues(place) is { Length: > 0 } plain)
                text.Append($"                {plain}) return ;;\n");
            text.Append($"            esac\n            words='{string.Join(' ', place.Words)}'\n            flags='{string.Join(' ', place.Flags.SelectMany(Names))}' ;;\n");
        }
        return text.Append("""
                esac
                if [[ -z $values ]]; then
                    if [[ $word == -* ]]; then values=$flags; else values=$words; fi
                fi
                COMPREPLY=($(compgen -W "$values" -- "$word"))
            }
            complete -o default -F _etcdnet etcdnet

            """).ToString();
    }

    private static string Zsh()
    {
        var text = new StringBuilder("""
            #compdef etcdnet
            # Completes etcdnet in zsh:  source <(etcdnet completion zsh), or save this as _etcdnet in a folder of $fpath
            _etcdnet() {
                local -a choices flags
                case "${(j: :)words[2,CURRENT-1]} " in

            """);
        foreach (CompletionPlace place in Places())
        {
            text.Append($"        {Pattern(place)})\n            case $words[CURRENT-1] in\n");
            foreach (Flag flag in place.Flags.Where(static flag => flag.Choices.Count > 0))
                text.Append($"                {string.Join('|', Names(flag))}) compadd -- {string.Join(' ', flag.Choices)}; return ;;\n");
            if (PlainValues(place) is { Length: > 0 } plain)
                text.Append($"                {plain}) _files; return ;;\n");
            text.Append($"            esac\n            choices=({string.Join(' ', place.Words)})\n            flags=(\n");
            foreach ((Flag flag, string name) in place.Flags.SelectMany(static flag => Names(flag).Select(name => (flag, name))))
                text.Append($"                {ShellCommand.Quote($"{name}:{flag.Help}")}\n");
            text.Append("            ) ;;\n");
        }
        return text.Append("""
                esac
                if [[ $PREFIX == -* ]]; then
                    _describe -o flag flags
                elif (( $#choices )); then
                    compadd -- $choices
                else
                    _files
                fi
            }
            if [[ $funcstack[1] == _etcdnet ]]; then _etcdnet "$@"; else compdef _etcdnet etcdnet; fi

            """).ToString();
    }

    private static string Fish()
    {
        var text = new StringBuilder("""
            # Completes etcdnet in fish:  etcdnet completion fish | source
            function __etcdnet_behind
                set -l typed (commandline -opc)
                string match -q -- "$argv *" "$typed[2..-1] "
            end
            function __etcdnet_at
                set -l typed (commandline -opc)
                test "$typed[2..-1]" = "$argv"
            end

            """);
        foreach (CompletionPlace place in Places())
        {
            if (place.Words.Count > 0)
                text.Append($"complete -c etcdnet -f -n '__etcdnet_at {place.Path}' -a '{string.Join(' ', place.Words)}'\n");
            string condition = place.Path.Length > 0 ? $"__etcdnet_behind {place.Path}" : $"not __etcdnet_behind {string.Join("; and not __etcdnet_behind ", place.Words)}";
            foreach (Flag flag in place.Flags)
            {
                string letter = string.Concat(Command.LettersOf(flag).Select(static name => $" -s {name}"));
                string value = flag.Choices.Count > 0 ? $" -x -a '{string.Join(' ', flag.Choices)}'" : flag.IsSwitch ? "" : " -r";
                text.Append($"complete -c etcdnet -n '{condition}' -l {flag.Name}{letter}{value} -d {ShellCommand.Quote(flag.Help).Replace("'\\''", "\\'", StringComparison.Ordinal)}\n");
            }
        }
        return text.ToString();
    }

    private static string Pattern(CompletionPlace place) => place.Path.Length > 0 ? $"'{place.Path} '*" : "*";

    /// <summary>Returns a shell pattern that matches the flags with free-form values.</summary>
    private static string PlainValues(CompletionPlace place) =>
        string.Join('|', place.Flags.Where(static flag => !flag.IsSwitch && flag.Choices.Count == 0).SelectMany(Names));

    private static IEnumerable<string> Names(Flag flag) =>
        Command.LettersOf(flag).Select(static name => "-" + name).Prepend("--" + flag.Name);
}
