using System.Collections.Concurrent;
using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using System.Xml.Linq;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Hosting.Server;
using Microsoft.AspNetCore.Hosting.Server.Features;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace EtcdNet.Host.Tests.Backups;

/// <summary>A mock S3 server with one in-memory bucket and the operations that backups need.</summary>
internal sealed class S3Store : IAsyncDisposable
{
    private static readonly XNamespace s_space = "http://s3.amazonaws.com/doc/2006-03-01/";
    private readonly WebApplication _application;
    private readonly ConcurrentDictionary<string, (string Key, SortedDictionary<int, byte[]> Parts)> _uploads = new();
    private readonly ConcurrentDictionary<string, DateTimeOffset> _initiated = new();
    private int _uploadCount;

    private S3Store(X509Certificate2? certificate)
    {
        WebApplicationBuilder builder = WebApplication.CreateSlimBuilder();
        builder.Logging.ClearProviders();
        builder.WebHost.UseKestrelHttpsConfiguration().ConfigureKestrel(options =>
        {
            options.Limits.MaxRequestBodySize = null;
            options.Listen(IPAddress.Loopback, 0, listener =>
            {
                if (certificate is not null)
                    listener.UseHttps(certificate);
            });
        });
        _application = builder.Build();
        _application.Run(HandleAsync);
    }

    /// <summary>The objects in the bucket, by key.</summary>
    public ConcurrentDictionary<string, byte[]> Objects { get; } = new();

    /// <summary>The keys of the uploads that were neither completed nor aborted, in order.</summary>
    public string[] OpenUploads => [.. _uploads.Values.Select(upload => upload.Key).Order(StringComparer.Ordinal)];

    /// <summary>Rejects parts without a checksum, as Amazon S3 does for a bucket with Object Lock.</summary>
    public bool HasObjectLock { get; set; }

    /// <summary>If not 0, the HTTP status with which requests are rejected.</summary>
    public int Refusal { get; set; }

    /// <summary>Intercepts each request. Returns false to let the store handle it.</summary>
    public Func<HttpContext, Task<bool>>? Before { get; set; }

    public string Url => _application.Services.GetRequiredService<IServer>().Features.Get<IServerAddressesFeature>()!.Addresses.First();

    /// <summary>Starts a store, with TLS if a certificate is given.</summary>
    public static async Task<S3Store> StartAsync(X509Certificate2? certificate = null)
    {
        var store = new S3Store(certificate);
        await store._application.StartAsync();
        return store;
    }

    public ValueTask DisposeAsync() => _application.DisposeAsync();

    /// <summary>Starts a multipart upload and returns its ID.</summary>
    /// <param name="key">The key of the upload.</param>
    /// <param name="initiated">The time that listings report; null omits it.</param>
    public string StartUpload(string key, DateTimeOffset? initiated = null)
    {
        string id = $"upload{Interlocked.Increment(ref _uploadCount):D4}";
        if (initiated is { } time)
            _initiated[id] = time;
        _uploads[id] = (key, []);
        return id;
    }

    /// <summary>Writes a response; always returns true, for use in <see cref="Before"/>.</summary>
    public static async Task<bool> RespondAsync(HttpContext context, string body, int status = 200)
    {
        context.Response.StatusCode = status;
        await context.Response.WriteAsync(body);
        return true;
    }

    /// <summary>Writes an S3 error; always returns true, for use in <see cref="Before"/>.</summary>
    public static async Task<bool> RejectAsync(
        HttpContext context, int status, string code, string message, params XElement[] details)
    {
        context.Response.StatusCode = status;
        await WriteAsync(
            context, new XElement("Error", new XElement("Code", code), new XElement("Message", message), details));
        return true;
    }

    private async Task HandleAsync(HttpContext context)
    {
        HttpRequest request = context.Request;
        if (Before is not null && await Before(context))
            return;
        string[] path = request.Path.Value!.TrimStart('/').Split('/', 2);
        string key = path.Length < 2 ? "" : path[1];
        bool isSigned = request.Headers.Authorization.ToString().Contains("Credential=key/", StringComparison.Ordinal);
        if (Refusal != 0 || !isSigned || path[0] != "backups")
        {
            await (Refusal != 0 || !isSigned
                ? RejectAsync(context, Refusal != 0 ? Refusal : 403, "AccessDenied", "Access Denied")
                : RejectAsync(context, 404, "NoSuchBucket", "The specified bucket does not exist"));
            return;
        }
        string upload = request.Query["uploadId"].ToString();
        switch (request.Method)
        {
            case "GET" when request.Query.ContainsKey("uploads"):
                await ListUploadsAsync(context);
                break;
            case "GET" when key.Length == 0:
                await ListAsync(context);
                break;
            case "GET" when Objects[key].Length == 0 && request.Headers.Range.Count > 0:
                await RejectAsync(context, 416, "InvalidRange", "The requested range is not satisfiable");
                break;
            case "GET":
                // Not an MD5 hash, as with some compatible stores.
                context.Response.Headers.ETag = "\"opaque\"";
                await context.Response.Body.WriteAsync(Objects[key]);
                break;
            case "DELETE":
                _ = upload.Length > 0 ? _uploads.TryRemove(upload, out _) : Objects.TryRemove(key, out _);
                context.Response.StatusCode = 204;
                break;
            case "POST" when request.Query.ContainsKey("uploads"):
                string id = StartUpload(key, DateTimeOffset.UtcNow);
                await WriteAsync(context, new XElement(s_space + "InitiateMultipartUploadResult", new XElement(s_space + "UploadId", id)));
                break;
            case "PUT":
                await TakePartAsync(context, upload);
                break;
            default:
                Objects[key] = [.. _uploads[upload].Parts.Values.SelectMany(static part => part)];
                _uploads.TryRemove(upload, out _);
                await WriteAsync(context, new XElement(s_space + "CompleteMultipartUploadResult", new XElement(s_space + "Key", key)));
                break;
        }
    }

    [SuppressMessage("Security", "CA5351", Justification = "Content-MD5 is a checksum that the S3 protocol defines.")]
    private async Task TakePartAsync(HttpContext context, string upload)
    {
        var body = new MemoryStream();
        await context.Request.Body.CopyToAsync(body);
        byte[] part = body.ToArray();
        string checksum = context.Request.Headers.ContentMD5.ToString();
        if (checksum.Length == 0 ? HasObjectLock : checksum != Convert.ToBase64String(MD5.HashData(part)))
        {
            await RejectAsync(context, 400, "InvalidRequest", "Content-MD5 is missing or wrong");
            return;
        }
        int number = int.Parse(context.Request.Query["partNumber"].ToString(), CultureInfo.InvariantCulture);
        _uploads[upload].Parts[number] = part;
        context.Response.Headers.ETag = $"\"{Convert.ToHexStringLower(SHA256.HashData(part))}\"";
    }

    private Task ListAsync(HttpContext context)
    {
        string prefix = context.Request.Query["prefix"].ToString();
        // Return two keys per page, to exercise paging.
        string after = context.Request.Query["continuation-token"].ToString();
        string[] keys = [.. Objects.Keys.Where(key => key.StartsWith(prefix, StringComparison.Ordinal) && string.CompareOrdinal(key, after) > 0).Order(StringComparer.Ordinal)];
        var list = new XElement(s_space + "ListBucketResult", new XElement(s_space + "IsTruncated", keys.Length > 2 ? "true" : "false"));
        if (keys.Length > 2)
            list.Add(new XElement(s_space + "NextContinuationToken", keys[1]));
        list.Add(keys.Take(2).Select(key => new XElement(s_space + "Contents", new XElement(s_space + "Key", key), new XElement(s_space + "Size", Objects[key].Length))));
        return WriteAsync(context, list);
    }

    /// <summary>Returns two uploads per page, to exercise paging.</summary>
    private Task ListUploadsAsync(HttpContext context)
    {
        string prefix = context.Request.Query["prefix"].ToString();
        string after = context.Request.Query["upload-id-marker"].ToString();
        (string Id, string Key)[] uploads =
        [
            .. _uploads.Select(static upload => (Id: upload.Key, upload.Value.Key))
                .Where(upload => upload.Key.StartsWith(prefix, StringComparison.Ordinal))
                .Where(upload => string.CompareOrdinal(upload.Id, after) > 0)
                .OrderBy(static upload => upload.Id, StringComparer.Ordinal),
        ];
        var list = new XElement(s_space + "ListMultipartUploadsResult");
        list.Add(new XElement(s_space + "IsTruncated", uploads.Length > 2));
        if (uploads.Length > 2)
        {
            list.Add(new XElement(s_space + "NextKeyMarker", uploads[1].Key));
            list.Add(new XElement(s_space + "NextUploadIdMarker", uploads[1].Id));
        }
        list.Add(uploads.Take(2).Select(upload => new XElement(
            s_space + "Upload",
            new XElement(s_space + "Key", upload.Key),
            _initiated.TryGetValue(upload.Id, out var time) ? new XElement(s_space + "Initiated", time) : null,
            new XElement(s_space + "UploadId", upload.Id))));
        return WriteAsync(context, list);
    }

    private static Task WriteAsync(HttpContext context, XElement answer)
    {
        context.Response.ContentType = "application/xml";
        return context.Response.Body.WriteAsync(Encoding.UTF8.GetBytes(answer.ToString())).AsTask();
    }
}
