using Microsoft.AspNetCore.Hosting.Server;
using Microsoft.AspNetCore.Hosting.Server.Abstractions;

namespace EtcdNet.Epoll.Protocol;

/// <summary>
/// Passes a stream's request to the ASP.NET Core application. The object is reused for later requests, and keeps the
/// application's context so that it can be reused too.
/// </summary>
internal sealed class ApplicationFeatures<TContext>(
    IHttpApplication<TContext> application, Http2Stream stream, Http2Connection connection)
    : StreamFeatures(stream, connection), IHostContextContainer<TContext>
    where TContext : notnull
{
    private TContext? _context;

    public TContext? HostContext { get; set; }

    public override Task ProcessRequestAsync()
    {
        _context = application.CreateContext(this);
        return application.ProcessRequestAsync(_context);
    }

    public override void DisposeContext(Exception? error)
    {
        if (_context is not { } context)
            return;
        _context = default;
        application.DisposeContext(context, error);
    }
}
