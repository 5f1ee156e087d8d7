using System.Buffers;
using System.Globalization;
using System.Text;
using Grpc.Core;
using Microsoft.AspNetCore.Http;

namespace EtcdNet.Transport.Dispatch;

/// <summary>The status of a call in the headers of a response without messages.</summary>
internal static class StatusFields
{
    // The characters that are sent unchanged in the status message. All others are percent-encoded.
    private static readonly SearchValues<char> s_plain = SearchValues.Create(
        [.. Enumerable.Range(' ', '~' - ' ' + 1).Select(static c => (char)c).Where(static c => c != '%')]);

    /// <summary>Rejects a call before it reaches Grpc.AspNetCore.</summary>
    public static void Reject(HttpResponse response, Status status)
    {
        response.ContentType = GrpcHost.ContentType;
        Write(response.Headers, status);
    }

    /// <summary>Writes the status of a call that is rejected before its response has started.</summary>
    public static void WriteHeaders(HttpResponse response, Status status)
    {
        // The response may already be complete because of the deadline or a disconnect.
        if (!response.HasStarted)
            Write(response.Headers, status);
    }

    /// <summary>Reads the status that <see cref="WriteHeaders"/> or Grpc.AspNetCore wrote.</summary>
    public static (StatusCode Code, string Message) Read(IHeaderDictionary headers) =>
        int.TryParse(headers.GrpcStatus.ToString(), NumberStyles.None, CultureInfo.InvariantCulture, out int code)
            ? ((StatusCode)code, Uri.UnescapeDataString(headers.GrpcMessage.ToString()))
            : (StatusCode.Internal, "the call ended without a status");

    private static void Write(IHeaderDictionary fields, Status status)
    {
        fields.GrpcStatus =
            status.StatusCode == StatusCode.OK ? "0" : ((int)status.StatusCode).ToString(CultureInfo.InvariantCulture);
        if (!string.IsNullOrEmpty(status.Detail))
            fields.GrpcMessage = Escape(status.Detail);
    }

    private static string Escape(string text)
    {
        if (!text.AsSpan().ContainsAnyExcept(s_plain))
            return text;
        var escaped = new StringBuilder();
        foreach (byte one in Encoding.UTF8.GetBytes(text))
        {
            if (s_plain.Contains((char)one))
                escaped.Append((char)one);
            else
                escaped.Append(CultureInfo.InvariantCulture, $"%{one:X2}");
        }
        return escaped.ToString();
    }
}
