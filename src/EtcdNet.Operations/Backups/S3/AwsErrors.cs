using System.Net;
using System.Text.Json;
using System.Text.RegularExpressions;
using System.Xml;
using Amazon.Runtime;
using Amazon.S3;

namespace EtcdNet.Operations.Backups.S3;

/// <summary>Interprets the exceptions of the AWS SDK.</summary>
internal static class AwsErrors
{
    private const string Redacted = "[redacted]";

    /// <summary>Describes a failure and its causes in one line that is safe to log.</summary>
    /// <param name="error">The failure.</param>
    /// <param name="secrets">Values that must not appear, in case a service quotes them.</param>
    public static string Describe(Exception error, params string?[] secrets)
    {
        string text = "";
        // A JSON error quotes its input, and the exception that wraps it already says what is malformed.
        for (Exception? cause = error; cause is not (null or JsonException); cause = cause.InnerException)
        {
            string message = Message(cause);
            if (!text.Contains(message, StringComparison.Ordinal))
                text = text.Length == 0 ? message : $"{text.TrimEnd('.')}: {message}";
            if (cause is AmazonServiceException { StatusCode: not 0 } or AmazonUnmarshallingException)
                break;
        }
        text = QuotedInput.Replace(text, Redacted);
        foreach (string? secret in secrets)
        {
            // Do not redact secrets under 8 characters: they are placeholders, and would match ordinary words.
            if (secret is { Length: >= 8 })
                text = text.Replace(secret, Redacted, StringComparison.Ordinal);
        }
        return Whitespace.Replace(text, " ").Trim();
    }

    /// <summary>Whether the store or the bucket's quota is full.</summary>
    public static bool IsFull(Exception error) =>
        error is AmazonS3Exception rejected
        && (rejected.StatusCode == HttpStatusCode.InsufficientStorage
            || rejected.ErrorCode?.Contains("QuotaExceeded", StringComparison.Ordinal) == true);

    private static string Message(Exception error) => error switch
    {
        // Do not use the messages of these exceptions: they quote the response, which may hold credentials.
        AmazonUnmarshallingException or XmlException => "the response is not valid for this request",
        AmazonServiceException { StatusCode: not 0 } rejected => Rejection(rejected),
        TimeoutException => "the request timed out",
        _ => error.Message,
    };

    private static string Rejection(AmazonServiceException error)
    {
        int status = (int)error.StatusCode;
        string message = error.Message.StartsWith("Error making request", StringComparison.Ordinal)
            ? "the request was rejected"
            // Cut off the response body that the SDK appends when it cannot parse it. S3 errors can quote the request's
            // headers.
            : error.Message.Split(" Response Body: ")[0];
        return string.IsNullOrEmpty(error.ErrorCode)
            ? $"{message} ({status})"
            : $"{message} ({error.ErrorCode}, {status})";
    }

    /// <summary>
    /// Matches the input that the SDK and .NET quote in error messages, which may hold secrets: a line of a profile, a
    /// header value, malformed JSON, or the credentials and the query of a URL.
    /// </summary>
    private static Regex QuotedInput => field ??= new(
        @"(?<=Line \d+:)<.*>(?= in file)|(?<=format of value )'.*'|'.*'(?= is an invalid JSON literal)"
        + @"|(?<=://)\S+(?=@)|(?<=://[^\s?]*\?)[^\s']+",
        RegexOptions.Singleline);

    private static Regex Whitespace => field ??= new(@"\s+");
}
