using System.Net;

namespace EtcdNet.Host.Backups.S3;

/// <summary>Why a request to a bucket failed.</summary>
internal sealed class S3Fault : IOException
{
    /// <summary>No answer came.</summary>
    public S3Fault(string message, Exception cause) : base(message, cause) => MayPass = true;

    /// <summary>The store refused.</summary>
    /// <param name="answer">Its answer.</param>
    /// <param name="content">What that says.</param>
    public S3Fault(HttpResponseMessage answer, string content) : base(Describe(answer, content))
    {
        Code = XmlText.First(content, "Code");
        Region = answer.Headers.TryGetValues("x-amz-bucket-region", out IEnumerable<string>? regions) ? regions.First() : XmlText.First(content, "Region");
        Time = answer.Headers.Date;
        IsFull = answer.StatusCode == HttpStatusCode.InsufficientStorage
            || Code?.Contains("QuotaExceeded", StringComparison.Ordinal) == true;
        MayPass = answer.IsSuccessStatusCode || answer.StatusCode is >= HttpStatusCode.InternalServerError or HttpStatusCode.TooManyRequests or HttpStatusCode.RequestTimeout
            || Code is "RequestTimeout" or "SlowDown" or "Throttling" or "ThrottlingException";
    }

    /// <summary>S3's word for the reason.</summary>
    public string? Code { get; }

    /// <summary>Where the bucket is, when the store says so.</summary>
    public string? Region { get; }

    /// <summary>The store's clock.</summary>
    public DateTimeOffset? Time { get; }

    /// <summary>The store or the bucket's quota is full.</summary>
    public bool IsFull { get; }

    /// <summary>The same request may go well soon.</summary>
    public bool MayPass { get; }

    private static string Describe(HttpResponseMessage answer, string content)
    {
        string message = XmlText.First(content, "Message") ?? (answer.Headers.Location is { } place ? $"moved to {place}" : answer.ReasonPhrase ?? "refused");
        return XmlText.First(content, "Code") is { } code ? $"{message} ({code}, {(int)answer.StatusCode})" : $"{message} ({(int)answer.StatusCode})";
    }
}
