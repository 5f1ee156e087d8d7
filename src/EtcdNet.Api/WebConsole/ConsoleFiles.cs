using System.Security.Cryptography;
using EtcdNet.Api.Http;
using Microsoft.AspNetCore.Http;

namespace EtcdNet.Api.WebConsole;

/// <summary>Serves the console's files from the embedded resources, without keeping copies. Thread-safe.</summary>
internal sealed class ConsoleFiles
{
    // The start of the logical names in the project file.
    private const string ResourcePrefix = "console/";
    private const int EntityTagBytes = 12;

    private readonly Dictionary<string, Asset> _assets = new(StringComparer.Ordinal);

    public ConsoleFiles()
    {
        foreach (string resource in typeof(ConsoleFiles).Assembly.GetManifestResourceNames())
        {
            if (!resource.StartsWith(ResourcePrefix, StringComparison.Ordinal) || TypeOf(resource) is not { } type)
                continue;
            using Stream content = Open(resource);
            string hash = Convert.ToHexStringLower(SHA256.HashData(content), 0, EntityTagBytes);
            // A build on Windows separates the folders of a logical name with backslashes.
            _assets.Add("/" + resource.Replace('\\', '/'), new Asset(resource, type, $"\"{hash}\""));
        }
    }

    /// <summary>Responds to a GET or HEAD request for the file at a path such as <c>/console/index.html</c>.</summary>
    public async Task SendAsync(HttpContext context, string path)
    {
        if (!_assets.TryGetValue(path, out Asset? asset))
        {
            HttpResponseWriter.NotFound(context);
            return;
        }
        HttpResponse response = context.Response;
        // Browsers must revalidate, because an upgrade changes the files but not their names.
        response.Headers.CacheControl = "no-cache";
        response.Headers.ETag = asset.EntityTag;
        if (context.Request.Headers.IfNoneMatch.ToString().Contains(asset.EntityTag, StringComparison.Ordinal))
        {
            response.StatusCode = StatusCodes.Status304NotModified;
            return;
        }
        using Stream content = Open(asset.Resource);
        response.ContentType = asset.ContentType;
        response.ContentLength = content.Length;
        if (!HttpMethods.IsHead(context.Request.Method))
            await content.CopyToAsync(response.Body, context.RequestAborted).ConfigureAwait(false);
    }

    private static Stream Open(string resource) => typeof(ConsoleFiles).Assembly.GetManifestResourceStream(resource)!;

    private static string? TypeOf(string name) => Path.GetExtension(name) switch
    {
        ".html" => "text/html; charset=utf-8",
        ".js" => "text/javascript; charset=utf-8",
        ".css" => "text/css; charset=utf-8",
        ".svg" => "image/svg+xml",
        _ => null,
    };

    private sealed record Asset(string Resource, string ContentType, string EntityTag);
}
