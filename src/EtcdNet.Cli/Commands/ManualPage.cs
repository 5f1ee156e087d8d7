using System.Text;
using EtcdNet.Configuration;
using EtcdNet.Configuration.Flags;

namespace EtcdNet.Cli.Commands;

/// <summary>Generates the manual page <c>etcdnet(8)</c> from the tables of commands and flags.</summary>
internal static class ManualPage
{
    /// <summary>The page in the man macros of roff.</summary>
    public static string Text()
    {
        StringBuilder text = new StringBuilder()
            .Append($".TH ETCDNET 8 \"\" \"EtcdNet {Escaped(Versions.EtcdNet)}\"\n")
            .Append(".SH NAME\netcdnet \\- key\\-value store that speaks the protocol of etcd\n")
            .Append(".SH SYNOPSIS\n.B etcdnet\n[\\fIflags\\fR]\n.br\n.B etcdnet\n\\fIcommand\\fR [\\fIflags\\fR]\n")
            .Append(".SH DESCRIPTION\nWithout a command it starts a server, whose clients are those of etcd. The flags are etcd's, and may be set by variables or in a file instead.\n")
            .Append(".SH COMMANDS\n");
        foreach (Command command in CommandTable.All)
        {
            text.Append($".SS {Escaped($"etcdnet {command.Name} {command.Words}".TrimEnd())}\n.nf\n");
            foreach (string line in command.Help.Split('\n'))
                text.Append(line.Length > 0 ? Escaped(line) : ".sp").Append('\n');
            text.Append(".fi\n");
            AppendFlags(text, command.Flags);
        }
        text.Append(".SH FLAGS OF THE SERVER\n");
        foreach ((FlagGroup group, string title) in Usage.Groups)
        {
            text.Append($".SS {Escaped(title.TrimEnd(':'))}\n");
            AppendFlags(text, FlagTable.All.Where(flag => flag.Group == group && flag.Status != FlagStatus.Removed));
        }
        return text
            .Append(".SH ENVIRONMENT\nEach flag of the server has a variable: ETCD_DATA_DIR is \\-\\-data\\-dir. The commands that call a running member read those of etcdctl: ETCDCTL_ENDPOINTS is \\-\\-endpoints.\n")
            .Append(".SH EXIT STATUS\n0 when all went well, 2 for wrong flags, 1 for anything else.\n")
            .Append(".SH SEE ALSO\n.BR etcdctl (1)\n").ToString();
    }

    private static void AppendFlags(StringBuilder text, IEnumerable<Flag> flags)
    {
        foreach (Flag flag in flags)
        {
            string letter = string.Concat(Command.LettersOf(flag).Select(static name => $"-{name}, "));
            text.Append($".TP\n\\fB{Escaped($"{letter}--{flag.Name}")}\\fR \\(aq{Escaped(flag.Default)}\\(aq\n{Escaped(Usage.HelpOf(flag))}\n");
        }
    }

    /// <summary>
    /// Escapes text so that roff prints it literally, with ASCII hyphens that can be searched for and copied.
    /// </summary>
    private static string Escaped(string text)
    {
        string escaped = text.Replace("\\", "\\e", StringComparison.Ordinal).Replace("-", "\\-", StringComparison.Ordinal).Replace("'", "\\(aq", StringComparison.Ordinal)
            .Replace("…", "...", StringComparison.Ordinal);
        return escaped.StartsWith('.') ? "\\&" + escaped : escaped;
    }
}
