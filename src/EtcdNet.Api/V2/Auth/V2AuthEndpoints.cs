using System.Buffers;
using System.Text;
using System.Text.Unicode;
using System.Web;
using EtcdNet.Api.Http;
using EtcdNet.Core.Logging;
using EtcdNet.Core.Metrics;
using EtcdNet.Core.V2;
using EtcdNet.Memory;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.StateMachine.Errors;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace EtcdNet.Api.V2.Auth;

/// <summary>Serves /v2/auth/enable, /v2/auth/users and /v2/auth/roles.</summary>
internal sealed class V2AuthEndpoints
{
    private const int Ok = StatusCodes.Status200OK;
    private const int Created = StatusCodes.Status201Created;
    private const string InvalidJson = "Invalid JSON in request body.";

    // The memory per character of a reply, which exists as parsed records, as strings and as bytes.
    private const int ReplyCopies = 8;

    private readonly V2Service _service;
    private readonly V2Authorizer _authorizer;
    private readonly LogThrottle _failures = new(TimeProvider.System);
    private readonly Func<ulong> _clusterId;
    private readonly TimeProvider _time;
    private readonly V2AuthRecords _records;
    private readonly V2AuthAdministration _administration;

    /// <summary>Creates the endpoints.</summary>
    public V2AuthEndpoints(V2Service service, V2Authorizer authorizer, Func<ulong> clusterId, TimeProvider time)
    {
        _time = time;
        _service = service;
        _authorizer = authorizer;
        _clusterId = clusterId;
        _records = new V2AuthRecords(service);
        _administration = new V2AuthAdministration(_records, authorizer.Passwords, authorizer.Log);
    }

    /// <summary>Receives the limits that requests reach.</summary>
    public LimitReporter? Limits { get; init; }

    /// <summary>Handles a request for a path under /v2/auth.</summary>
    public async Task HandleAsync(HttpContext context)
    {
        Reply reply;
        try
        {
            reply = await RouteAsync(context).ConfigureAwait(false);
        }
        catch (V2AuthException error)
        {
            reply = new Reply(error.Status, V2AuthJson.Error(error.Message));
        }
        catch (V2RejectedException error)
        {
            Limits?.Report(error.Limit);
            reply = new Reply(error.HttpStatus, V2AuthJson.Error(error.Message));
        }
        catch (EtcdException error) when (V2Rejections.IsOverload(error))
        {
            Limits?.Report(error.Limit);
            reply = new Reply(StatusCodes.Status429TooManyRequests, V2AuthJson.Error(error.Message));
        }
        catch (EtcdException error)
        {
            _failures.Admit(_authorizer.Log)?.Warning("v2 auth request failed: {Reason}", error.Message);
            reply = new Reply(
                StatusCodes.Status500InternalServerError, V2AuthJson.Error("Internal Server Error"));
        }
        byte[] body = Encoding.UTF8.GetBytes(reply.Body);
        HttpResponse response = context.Response;
        response.StatusCode = reply.Status;
        response.ContentType = reply.IsText ? "text/plain; charset=utf-8" : "application/json";
        response.ContentLength = body.Length;
        if (reply.IsText)
            response.Headers.XContentTypeOptions = "nosniff";
        context.Memory().Resize((long)ReplyCopies * body.Length);
        var deadline = new WriteDeadline(_time);
        for (int at = 0; at < body.Length && context.Request.Method != "HEAD"; at += HttpResponseWriter.PieceBytes)
        {
            response.BodyWriter.Write(body.AsSpan(at, Math.Min(HttpResponseWriter.PieceBytes, body.Length - at)));
            await deadline.FlushAsync(context, context.RequestAborted).ConfigureAwait(false);
        }
    }

    private Task<Reply> RouteAsync(HttpContext context)
    {
        // Decode the raw request target, because Request.Path shows both %2F and %252F as "%2F".
        string target = context.Features.Get<IHttpRequestFeature>()?.RawTarget ?? "";
        string path = target.StartsWith('/')
            ? Uri.UnescapeDataString(target.Split('?', 2)[0])
            : context.Request.Path.Value ?? "";
        if (path == "/v2/auth/enable")
            return ServeAsync(context, "GET,PUT,DELETE", context.Request.Method == "GET", () => EnableAsync(context));
        string[] segments = path.TrimEnd('/').Split('/');
        if (segments is not ["", "v2", "auth", "users" or "roles", ..])
            return Task.FromResult(new Reply(StatusCodes.Status404NotFound, "404 page not found\n", IsText: true));
        bool isUsers = segments[3] == "users";
        if (segments.Length == 4)
            return ServeAsync(context, "GET", false, () => isUsers ? ListUsersAsync(context) : ListRolesAsync(context));
        string name = segments[4];
        // Uri leaves escapes that are not UTF-8 as they are, which would select the name with a literal percent sign.
        if (segments.Length > 5 || !V2Names.IsValid(name)
            || !Utf8.IsValid(HttpUtility.UrlDecodeToBytes(target.Split('?', 2)[0])))
            throw BadRequest("Invalid path");
        return ServeAsync(
            context, "GET,PUT,DELETE", false, () => isUsers ? UserAsync(context, name) : RoleAsync(context, name));
    }

    private async Task<Reply> ServeAsync(HttpContext context, string methods, bool isPublic, Func<Task<Reply>> handler)
    {
        if (Array.IndexOf(methods.Split(','), context.Request.Method) < 0)
        {
            context.Response.Headers.Allow = methods;
            return new Reply(StatusCodes.Status405MethodNotAllowed, "Method Not Allowed\n", IsText: true);
        }
        if (context.Request.Method != "GET")
            await _service.Serving.CatchUpAsync(context.RequestAborted).ConfigureAwait(false);
        if (!isPublic && !await _authorizer.HasRootAccessAsync(context).ConfigureAwait(false))
            throw new V2AuthException(StatusCodes.Status401Unauthorized, "Insufficient credentials");
        context.Response.Headers["X-Etcd-Cluster-Id"] = _clusterId().ToString("x");
        return await handler().ConfigureAwait(false);
    }

    private async Task<Reply> EnableAsync(HttpContext context)
    {
        CancellationToken cancellation = context.RequestAborted;
        if (context.Request.Method == "GET")
        {
            bool isEnabled = await _records.IsEnabledAsync(cancellation).ConfigureAwait(false);
            return Json(Ok, isEnabled ? "{\"enabled\":true}" : "{\"enabled\":false}");
        }
        if (context.Request.Method == "PUT")
            await _administration.EnableAsync(cancellation).ConfigureAwait(false);
        else
            await _administration.DisableAsync(cancellation).ConfigureAwait(false);
        return new Reply(Ok, "");
    }

    private async Task<Reply> ListUsersAsync(HttpContext context)
    {
        V2Node[] nodes = await _records.ListAsync(V2AuthRecords.Users, context.RequestAborted).ConfigureAwait(false);
        await ReserveAsync(context, nodes, areUsers: true).ConfigureAwait(false);
        var users = new List<string>();
        foreach (V2User user in nodes.Select(V2AuthRecords.UserOf).OrderBy(static each => each.Name, V2Names.Order))
            users.Add(await DescribeAsync(user, skipsMissingRoles: true, context.RequestAborted).ConfigureAwait(false));
        return Json(Ok, V2AuthJson.Collection("users", users));
    }

    private async Task<Reply> ListRolesAsync(HttpContext context)
    {
        V2Node[] nodes = await _records.ListAsync(V2AuthRecords.Roles, context.RequestAborted).ConfigureAwait(false);
        await ReserveAsync(context, nodes, areUsers: false).ConfigureAwait(false);
        string[] roles = nodes.Select(V2AuthRecords.RoleOf).Append(V2Role.Root)
            .OrderBy(static role => role.Name, V2Names.Order).Select(V2AuthJson.Role).ToArray();
        return Json(Ok, V2AuthJson.Collection("roles", roles));
    }

    private async Task<string> DescribeAsync(V2User user, bool skipsMissingRoles, CancellationToken cancellation)
    {
        var roles = new List<V2Role>();
        foreach (string name in user.Roles ?? [])
        {
            if (await _records.RoleAsync(name, cancellation).ConfigureAwait(false) is { } role)
                roles.Add(role);
            else if (!skipsMissingRoles)
                throw V2AuthAdministration.Missing("Role", name);
        }
        return V2AuthJson.UserWithRoles(user.Name, roles);
    }

    private async Task<Reply> UserAsync(HttpContext context, string name)
    {
        CancellationToken cancellation = context.RequestAborted;
        if (context.Request.Method == "GET")
        {
            V2Node record = await _records.FindAsync(V2AuthRecords.Users, name, quorum: false, cancellation)
                .ConfigureAwait(false) ?? throw V2AuthAdministration.Missing("User", name);
            await ReserveAsync(context, [record], areUsers: true).ConfigureAwait(false);
            V2User stored = V2AuthRecords.UserOf(record);
            return Json(Ok, await DescribeAsync(stored, skipsMissingRoles: false, cancellation).ConfigureAwait(false));
        }
        if (context.Request.Method == "DELETE")
        {
            await _administration.DeleteUserAsync(name, cancellation).ConfigureAwait(false);
            return new Reply(Ok, "");
        }
        byte[] body = await ReadBodyAsync(context).ConfigureAwait(false);
        V2User request = V2AuthJson.ReadUser(body) ?? throw BadRequest(InvalidJson);
        if (request.Name != name)
            throw BadRequest("User JSON name does not match the name in the URL");
        bool hasRoles = request.Roles is { Length: > 0 };
        bool changesRoles = request.Grant is { Length: > 0 } || request.Revoke is { Length: > 0 };
        if (hasRoles && changesRoles)
            throw BadRequest("User JSON contains both roles and grant/revoke");
        if (changesRoles || (!hasRoles && await _administration.HasUserAsync(name, cancellation).ConfigureAwait(false)))
        {
            V2User updated = await _administration.UpdateUserAsync(request, cancellation).ConfigureAwait(false);
            return Json(Ok, V2AuthJson.User(updated));
        }
        V2User created = await _administration.CreateUserAsync(request, cancellation).ConfigureAwait(false);
        // As in etcd, creating a user with roles returns 200 instead of 201.
        return Json(hasRoles ? Ok : Created, V2AuthJson.User(created));
    }

    private async Task<Reply> RoleAsync(HttpContext context, string name)
    {
        CancellationToken cancellation = context.RequestAborted;
        if (context.Request.Method == "GET")
        {
            V2Role stored = await _records.RoleAsync(name, cancellation).ConfigureAwait(false)
                ?? throw V2AuthAdministration.Missing("Role", name);
            return Json(Ok, V2AuthJson.Role(stored));
        }
        if (context.Request.Method == "DELETE")
        {
            await _administration.DeleteRoleAsync(name, cancellation).ConfigureAwait(false);
            return new Reply(Ok, "");
        }
        byte[] body = await ReadBodyAsync(context).ConfigureAwait(false);
        V2Role request = V2AuthJson.ReadRole(body) ?? throw BadRequest(InvalidJson);
        if (request.Name != name)
            throw BadRequest("Role JSON name does not match the name in the URL");
        if (request.Grant is not { IsEmpty: false } && request.Revoke is not { IsEmpty: false })
        {
            await _administration.CreateRoleAsync(request, cancellation).ConfigureAwait(false);
            return Json(Created, V2AuthJson.Role(request));
        }
        if (!request.Permissions.IsEmpty)
            throw BadRequest("Role JSON contains both permissions and grant/revoke");
        V2Role updated = await _administration.UpdateRoleAsync(request, cancellation).ConfigureAwait(false);
        return Json(Ok, V2AuthJson.Role(updated));
    }

    private async Task<byte[]> ReadBodyAsync(HttpContext context)
    {
        using var body = new RequestBody(context, _service.RequestBytesMax) { Copies = RequestBody.DocumentCopies };
        return await body.TryReadAllAsync(context.RequestAborted).ConfigureAwait(false)
            ? body.Buffered.ToArray()
            : throw new V2AuthException(StatusCodes.Status413PayloadTooLarge, "etcdserver: request is too large");
    }

    /// <summary>Reserves memory for a reply with these records and, for users, the records of their roles.</summary>
    private async Task ReserveAsync(HttpContext context, V2Node[] records, bool areUsers)
    {
        long chars = 0;
        foreach (V2Node record in records)
        {
            chars += record.Value.Length;
            foreach (string role in (areUsers ? V2AuthRecords.UserOf(record).Roles : null) ?? [])
                chars += _service.Store.ValueLength(V2AuthRecords.Roles + role);
        }
        MemoryReservation memory = context.Memory();
        // Each user repeats its roles, so the reply can be far larger than the store.
        if (ReplyCopies * chars > memory.Account.Budget.Bytes)
        {
            throw new V2AuthException(
                StatusCodes.Status507InsufficientStorage, "auth: The response is too large for this member's memory.");
        }
        await memory.GrowToAsync(ReplyCopies * chars, context.RequestAborted).ConfigureAwait(false);
    }

    private static Reply Json(int status, string json) => new(status, json + "\n");

    private static V2AuthException BadRequest(string message) => new(StatusCodes.Status400BadRequest, message);

    private readonly record struct Reply(int Status, string Body, bool IsText = false);
}
