using System.Text;
using EtcdNet.Api.Http;
using EtcdNet.Configuration;
using EtcdNet.StateMachine.V2;
using Microsoft.AspNetCore.Http;

namespace EtcdNet.Api.V2;

/// <summary>Writes the errors and headers that the v2 endpoints share.</summary>
internal static class V2Responses
{
    public const string Json = "application/json";
    public const string ClusterIdHeader = "X-Etcd-Cluster-ID";
    public const string IndexHeader = "X-Etcd-Index";

    /// <summary>Writes an error that has only a message.</summary>
    public static Task WriteErrorAsync(HttpContext context, int status, string message)
    {
        HttpResponseWriter.Write(context, status, Json, $"{{\"message\":{JsonText.Quote(message)}}}");
        return Task.CompletedTask;
    }

    /// <summary>Writes an error of /v2/keys, which has a code and the index of the store.</summary>
    public static void WriteKeyError(HttpContext context, int code, ReadOnlySpan<char> cause, ulong index = 0)
    {
        StringBuilder body = BeginKeyError(context, new StringBuilder(), code, index);
        if (cause.Length > 0)
            body.Append(",\"cause\":").AppendQuoted(cause);
        body.Append($",\"index\":{index}}}\n");
        HttpResponseWriter.Write(context, StatusOf(code), Json, body.ToString());
    }

    /// <summary>Sets the status and headers for an error of /v2/keys, and appends its first two fields.</summary>
    public static StringBuilder BeginKeyError(HttpContext context, StringBuilder body, int code, ulong index)
    {
        context.Response.StatusCode = StatusOf(code);
        context.Response.ContentType = Json;
        context.Response.Headers[IndexHeader] = index.ToString();
        return body.Append($"{{\"errorCode\":{code},\"message\":").AppendQuoted(V2ErrorCodes.Message(code));
    }

    /// <summary>Returns true if the request has one of the methods, and otherwise responds with 405.</summary>
    public static bool Allow(HttpContext context, params ReadOnlySpan<string> methods)
    {
        if (methods.Contains(context.Request.Method))
            return true;
        context.Response.Headers.Allow = string.Join(',', methods);
        MethodNotAllowed(context);
        return false;
    }

    public static void MethodNotAllowed(HttpContext context) =>
        HttpResponseWriter.Text(context, StatusCodes.Status405MethodNotAllowed, "Method Not Allowed\n");

    private static int StatusOf(int code) => code switch
    {
        V2ErrorCodes.KeyNotFound => StatusCodes.Status404NotFound,
        V2ErrorCodes.TestFailed or V2ErrorCodes.NodeExist => StatusCodes.Status412PreconditionFailed,
        V2ErrorCodes.NotFile or V2ErrorCodes.DirNotEmpty => StatusCodes.Status403Forbidden,
        V2ErrorCodes.Unauthorized => StatusCodes.Status401Unauthorized,
        V2ErrorCodes.RaftInternal or V2ErrorCodes.LeaderElect => StatusCodes.Status500InternalServerError,
        _ => StatusCodes.Status400BadRequest,
    };
}
