using System.Collections.Frozen;
using System.Text;
using EtcdNet.Api.Http;
using EtcdNet.Api.V2.Auth;
using EtcdNet.Core.V2;
using EtcdNet.Memory;
using EtcdNet.StateMachine.V2;
using Microsoft.AspNetCore.Http;
using Microsoft.Net.Http.Headers;

namespace EtcdNet.Api.V2;

/// <summary>
/// The parameters of a /v2/keys request, with Go's precedence: the body comes before the query, and the first value of
/// a name wins. Names are case-sensitive. Unknown names are validated but not stored.
/// </summary>
internal sealed class V2Form
{
    // The body, its decoded bytes, the value in UTF-16 (2), and three copies for the proposal.
    private const int BodyCopies = 7;

    private const string FormType = "application/x-www-form-urlencoded";

    private static readonly FrozenSet<string> s_names = FrozenSet.Create(
        StringComparer.Ordinal, "value", "ttl", "dir", "prevValue", "prevIndex", "prevExist", "refresh", "recursive",
        "sorted", "quorum", "wait", "waitIndex", "stream", "noValueOnSuccess");

    private readonly Dictionary<string, string> _values = new(StringComparer.Ordinal);

    /// <summary>The encoded size of all parameters, including unknown ones.</summary>
    public long Bytes { get; private set; }

    /// <summary>The value of a parameter, or null if it is absent.</summary>
    public string? this[string name] => _values.TryGetValue(name, out string? value) ? value : null;

    /// <exception cref="V2FormException">The form is malformed.</exception>
    /// <exception cref="V2RejectedException">The body is too large.</exception>
    public static async ValueTask<V2Form> ReadAsync(HttpContext context, int bodyBytesMax)
    {
        var form = new V2Form();
        HttpRequest request = context.Request;
        if (request.Method is "PUT" or "POST" && IsForm(request.ContentType))
        {
            using var body = new RequestBody(context, bodyBytesMax) { Copies = BodyCopies };
            if (!await body.TryReadAllAsync(context.RequestAborted).ConfigureAwait(false))
                throw V2Rejections.TooLarge();
            form.Add(body.Buffered.Span);
        }
        if (request.QueryString.Value is { Length: > 1 } query)
            form.Add(Encoding.UTF8.GetBytes(query, 1, query.Length - 1));
        return form;
    }

    /// <summary>Adds URL-encoded parameters, keeping the values that are already present.</summary>
    /// <exception cref="V2FormException">The parameters are malformed.</exception>
    public void Add(ReadOnlySpan<byte> encoded)
    {
        Bytes += encoded.Length;
        if (encoded.Contains((byte)';'))
            throw Invalid("invalid semicolon separator in query");
        foreach (Range range in encoded.Split((byte)'&'))
        {
            ReadOnlySpan<byte> pair = encoded[range];
            int separator = pair.IndexOf((byte)'=');
            string name = UrlDecoder.Decode(separator < 0 ? pair : pair[..separator], plusIsSpace: true);
            string value = separator < 0 ? "" : LargeObjects.Create(
                2L * pair.Length, pair[(separator + 1)..], static text => UrlDecoder.Decode(text, plusIsSpace: true));
            if (s_names.Contains(name))
                _values.TryAdd(name, value);
        }
    }

    /// <summary>Whether the body is a form. As in etcd, other bodies are ignored, including multipart forms.</summary>
    private static bool IsForm(string? contentType)
    {
        if (string.IsNullOrEmpty(contentType))
            return false;
        if (contentType == FormType)
            return true;
        string type = contentType.Split(';', 2)[0].Trim();
        // A malformed type may be meant as a form, and ignoring its body would store an empty value. Go also accepts a
        // type without a subtype.
        bool isValid = MediaTypeHeaderValue.TryParse(type, out MediaTypeHeaderValue? parsed)
            ? parsed.MediaType == type
            : MediaTypeHeaderValue.TryParse(type + "/*", out _);
        if (!isValid)
            throw Invalid("invalid Content-Type");
        return type.Equals(FormType, StringComparison.OrdinalIgnoreCase);
    }

    private static V2FormException Invalid(string cause) => new(V2ErrorCodes.InvalidForm, cause);
}
