using EtcdNet;
using Microsoft.Extensions.DependencyInjection;

namespace Microsoft.Extensions.Hosting;

/// <summary>Adds an <see cref="EtcdMember"/> to a <c>WebApplicationBuilder</c>, or to the builder of any other host.</summary>
public static class EtcdMemberHostBuilderExtensions
{
    /// <inheritdoc cref="EtcdMemberServiceCollectionExtensions.AddEtcdMember" path="/summary"/>
    /// <typeparam name="TBuilder">The kind of builder.</typeparam>
    /// <param name="builder">The builder of the application.</param>
    /// <param name="configure">Sets options.</param>
    /// <returns>The same builder.</returns>
    public static TBuilder AddEtcdMember<TBuilder>(this TBuilder builder, Action<EtcdMemberOptions>? configure = null)
        where TBuilder : IHostApplicationBuilder
    {
        ArgumentNullException.ThrowIfNull(builder);
        builder.Services.AddEtcdMember(configure);
        return builder;
    }
}
