using System.Text;
using System.Text.Unicode;
using Google.Protobuf;

namespace EtcdNet.Cli.Undo;

/// <summary>
/// Notices that a dump was decoded with a wrong code page, as Windows PowerShell does with a program's output. A dump
/// is ASCII, but tools such as jq replace its escapes by UTF-8. A dump with escaped text therefore also has a known
/// text, which is damaged in the same way. A checksum would reject deliberate edits too.
/// </summary>
internal sealed class EncodingCheck
{
    public const string Field = "encoding_check";
    public const string Text = "\u00e9\u20ac\u4e2d\U0001f600";

    // The upper halves of the code pages 437 and 850, as long as they turn all text of the input into valid UTF-8.
    private readonly List<string> _pages =
    [
        "ÇüéâäàåçêëèïîìÄÅÉæÆôöòûùÿÖÜ¢£¥₧ƒáíóúñÑªº¿⌐¬½¼¡«»░▒▓│┤╡╢╖╕╣║╗╝╜╛┐"
            + "└┴┬├─┼╞╟╚╔╩╦╠═╬╧╨╤╥╙╘╒╓╫╪┘┌█▄▌▐▀αßΓπΣσµτΦΘΩδ∞φε∩≡±≥≤⌠⌡÷≈°∙·√ⁿ²■\u00a0",
        "ÇüéâäàåçêëèïîìÄÅÉæÆôöòûùÿÖÜø£Ø×ƒáíóúñÑªº¿®¬½¼¡«»░▒▓│┤ÁÂÀ©╣║╗╝¢¥┐"
            + "└┴┬├─┼ãÃ╚╔╩╦╠═╬¤ðÐÊËÈıÍÎÏ┘┌█▄¦Ì▀ÓßÔÒõÕµþÞÚÛÙýÝ¯´\u00ad±‗¾¶§÷¸°¨·¹³²■\u00a0",
    ];

    private bool? _isIntact;
    private bool _hasOtherThanAscii;

    /// <summary>Whether the input is damaged. One without the known text, as from 0.2.0, is checked alone.</summary>
    public bool IsGarbled => !_isIntact ?? (_hasOtherThanAscii && _pages.Count > 0);

    /// <summary>Records what has become of the known text.</summary>
    public void AddCheck(string? found) => _isIntact = _isIntact != false && found == Text;

    /// <summary>Records a key or value that the input has as text.</summary>
    public void AddText(ByteString utf8)
    {
        if (_pages.Count == 0 || Ascii.IsValid(utf8.Span))
            return;
        _hasOtherThanAscii = true;
        string text = utf8.ToStringUtf8();
        _pages.RemoveAll(page => !IsUtf8In(page, text));
    }

    private static bool IsUtf8In(string page, string text)
    {
        byte[] bytes = new byte[text.Length];
        // A character that the page lacks becomes 0xff, which UTF-8 never has.
        for (int i = 0; i < text.Length; i++)
            bytes[i] = (byte)(char.IsAscii(text[i]) ? text[i] : 0x80 | (page.AsSpan().IndexOf(text[i]) & 0x7f));
        return Utf8.IsValid(bytes);
    }
}
