using System.Text;
using EtcdNet.Cli.Commands.Etcdctl;
using EtcdNet.Cli.Terminal;
using EtcdNet.Client;
using EtcdNet.Configuration.Flags;
using EtcdNet.StateMachine.Errors;
using Google.Protobuf;

namespace EtcdNet.Cli.Commands;

/// <summary>
/// Prints a list page by page, as a table or as one JSON object. The object is closed only if the command succeeds.
/// </summary>
/// <param name="call">The command.</param>
/// <param name="field">The name of the list in JSON.</param>
internal sealed class Listing(CommandCall call, string field)
{
    private const int AttemptsMax = 3;
    private const int BufferLength = 32 << 10;
    private const string RevisionTitle = "REVISION";

    private readonly long _limit = KeyArguments.NotNegative(call, "limit") is > 0 and var limit ? limit : long.MaxValue;
    private int _revisionWidth;
    private long _count;
    private bool _hasMore;

    public bool IsJson { get; } = ClientCommand.WantsJson(call);

    /// <summary>Returns <c>--limit</c> and the flags of a client.</summary>
    public static Flag[] Flags() =>
        [Command.Flag("limit", FlagKind.Int, "0", "Maximum number of rows; 0 for no limit."), .. ClientCommand.Flags()];

    /// <summary>Reads a page of several requests, and starts again if a compaction comes between them.</summary>
    public static async Task<T> ReadAsync<T>(Func<Task<T>> read)
    {
        for (int attempt = 1; ; attempt++)
        {
            try
            {
                return await read().ConfigureAwait(false);
            }
            catch (ClientCallException error) when (
                error.Cause?.Status.Detail == EtcdError.Compacted.Message && attempt < AttemptsMax)
            {
                // The next attempt reads the remaining revisions.
            }
        }
    }

    /// <summary>Prints a page, and returns whether to read the next one.</summary>
    /// <param name="items">The items of the page.</param>
    /// <param name="hasMore">Whether another page follows.</param>
    /// <param name="revision">The revision of the store, which sets the width of the first column.</param>
    /// <param name="titles">The titles of the other columns.</param>
    /// <param name="row">Returns the revision and the other columns, which must be escaped.</param>
    public bool Add<T>(
        IReadOnlyList<T> items, bool hasMore, long revision, string titles, Func<T, (string Revision, string Text)> row)
        where T : IMessage
    {
        using var text = new StringWriter();
        if (_count == 0)
            _revisionWidth = Math.Max(RevisionTitle.Length, $"{revision}".Length);
        int shown = (int)Math.Min(items.Count, _limit - _count);
        foreach (T item in items.Take(shown))
        {
            if (IsJson)
            {
                text.Write(_count == 0 ? $"{{\"{field}\":[\n" : ",");
                JsonOutput.Write(text, item);
            }
            else
            {
                text.Write((_count == 0 ? Line((RevisionTitle, titles)) : "") + Line(row(item)));
            }
            _count++;
            if (text.GetStringBuilder().Length < BufferLength)
                continue;
            Write(text.ToString());
            text.GetStringBuilder().Clear();
        }
        Write(text.ToString());
        _hasMore = hasMore || shown < items.Count;
        return hasMore && _count < _limit && !call.Terminal.IsOutputClosed;
    }

    /// <summary>Ends the list with further fields in JSON, or with a note if the table is empty or cut.</summary>
    public void End(string whenEmpty, params (string Name, long Value)[] fields)
    {
        if (IsJson)
        {
            Write((_count == 0 ? $"{{\"{field}\":[]" : "]")
                + string.Concat(fields.Select(static each => $",\"{each.Name}\":\"{each.Value}\""))
                + (_hasMore ? ",\"more\":true}\n" : "}\n"));
        }
        else if (_count == 0 || (_hasMore && _count == _limit))
        {
            call.Terminal.ErrorStream.WriteLine(_count == 0 ? whenEmpty : "There are more rows than --limit.");
        }
    }

    // Only the raw stream notices a closed pipe.
    private void Write(string text) => EtcdctlOutput.Write(call, Encoding.UTF8.GetBytes(text));

    private string Line((string Revision, string Text) row) => $"{row.Revision.PadLeft(_revisionWidth)}  {row.Text}\n";
}
