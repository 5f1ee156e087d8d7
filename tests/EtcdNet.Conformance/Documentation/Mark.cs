namespace EtcdNet.Conformance.Documentation;

/// <summary>
/// Special handling for a documented command. A command without a mark runs as written and must succeed.
/// </summary>
/// <param name="Start">The prefix that identifies the command.</param>
internal sealed record Mark(string Start)
{
    /// <summary>The reason why the command cannot run in the test.</summary>
    public string? NotHere { get; init; }

    /// <summary>The replacement for <see cref="Start"/>.</summary>
    public string? Instead { get; init; }

    /// <summary>
    /// The output to wait for from a long-running command. The command gets Ctrl+C at the end of the section.
    /// </summary>
    public string? Until { get; init; }

    /// <summary>Commands to run first, such as steps that the user would perform on other machines.</summary>
    public string? Before { get; init; }

    /// <summary>The reason why the command may fail at first. If set, the command is retried.</summary>
    public string? NotYet { get; init; }

    /// <summary>Returns the commands to run for a matching command.</summary>
    public IEnumerable<string> Apply(string command)
    {
        if (Before is not null)
            yield return Before;
        if (NotHere is not null)
            yield break;
        string typed = (Instead ?? Start) + command[Start.Length..];
        yield return NotYet is null ? typed : $"until {typed}\ndo sleep 0.2; done";
    }
}
