using EtcdNet.Runtime;
using Spectre.Console;
using Spectre.Console.Rendering;

namespace EtcdNet.Cli.Terminal;

/// <summary>
/// A table of escaped text without borders. Cells wrap only on a terminal that is too narrow; otherwise each row is one
/// line.
/// </summary>
internal sealed class TextTable(params string[] headers)
{
    private const int Gap = 2;

    // Below this average column width, wrapped cells are harder to read than long lines.
    private const int WrappedWidthMin = 12;

    private readonly List<Cell[]> _rows = [Array.ConvertAll(headers, static header => new Cell(header, Tone.Muted))];
    private readonly bool[] _isRightAligned = new bool[headers.Length];

    /// <summary>Aligns the columns with these zero-based indexes to the right.</summary>
    public TextTable AlignRight(params int[] columns)
    {
        foreach (int column in columns)
            _isRightAligned[column] = true;
        return this;
    }

    /// <summary>Adds a row. Missing cells at its end are empty.</summary>
    public TextTable Add(params Cell[] cells)
    {
        ArgumentOutOfRangeException.ThrowIfGreaterThan(cells.Length, _isRightAligned.Length);
        var row = new Cell[_isRightAligned.Length];
        for (int i = 0; i < row.Length; i++)
            row[i] = i < cells.Length ? new Cell(TerminalText.Escape(cells[i].Text), cells[i].Tone) : new Cell("");
        _rows.Add(row);
        return this;
    }

    /// <summary>Writes the headers and the rows.</summary>
    public void Write(TerminalStream stream)
    {
        int[] widths = new int[_isRightAligned.Length];
        foreach (Cell[] row in _rows)
        {
            for (int i = 0; i < widths.Length; i++)
                widths[i] = Math.Max(widths[i], WidthOf(row[i].Text));
        }
        bool fits = widths.Sum() + (Gap * (widths.Length - 1)) <= stream.Width;
        if (stream.IsTerminal && !fits && stream.Width >= WrappedWidthMin * widths.Length)
        {
            WriteWrapped(stream);
            return;
        }
        foreach (Cell[] row in _rows)
            stream.WriteLine(Pad(row, widths));
    }

    private static int WidthOf(string text) =>
        text.AsSpan().ContainsAnyExceptInRange(' ', '~') ? text.GetCellWidth() : text.Length;

    private static Text Render(Cell cell, TerminalStream stream)
    {
        Style style = (stream.HasColor ? cell.Tone : Tone.Normal) switch
        {
            Tone.Good => new Style(Color.Green),
            Tone.Warning => new Style(Color.Olive),
            Tone.Error => new Style(Color.Maroon),
            Tone.Muted => new Style(decoration: Decoration.Dim),
            _ => Style.Plain,
        };
        return new Text(cell.Text, style);
    }

    /// <summary>Inserts padding between the cells. A line never ends with padding.</summary>
    private Cell[] Pad(Cell[] row, int[] widths)
    {
        var parts = new List<Cell>();
        int spaces = 0;
        for (int i = 0; i < row.Length; i++)
        {
            int free = widths[i] - WidthOf(row[i].Text);
            spaces += _isRightAligned[i] ? free : 0;
            if (row[i].Text.Length > 0)
            {
                parts.Add(new string(' ', spaces));
                parts.Add(row[i]);
                spaces = 0;
            }
            spaces += (_isRightAligned[i] ? 0 : free) + Gap;
        }
        return [.. parts];
    }

    private void WriteWrapped(TerminalStream stream)
    {
        var table = new Table { Border = TableBorder.None };
        for (int i = 0; i < _isRightAligned.Length; i++)
        {
            table.AddColumn(new TableColumn(Render(_rows[0][i], stream))
            {
                Alignment = _isRightAligned[i] ? Justify.Right : Justify.Left,
                Padding = new Padding(0, 0, i + 1 < _isRightAligned.Length ? Gap : 0, 0),
            });
        }
        foreach (Cell[] row in _rows.Skip(1))
            table.AddRow(Array.ConvertAll<Cell, IRenderable>(row, cell => Render(cell, stream)));
        stream.CreateConsole().Write(table);
    }
}
