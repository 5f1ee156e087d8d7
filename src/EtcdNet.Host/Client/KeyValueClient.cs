using EtcdNet.Hosting.Client;
using EtcdNet.Hosting.Configuration.Options;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Errors;
using Grpc.Core;

namespace EtcdNet.Host.Client;

/// <summary>
/// Sends single key-value requests. A read moves to the next endpoint if a member is unavailable. A write is sent again
/// only after a learner has rejected it. Failures throw <see cref="ClientCallException"/>.
/// </summary>
internal sealed class KeyValueClient(ClientOptions options)
{
    private const string Service = "etcdserverpb.KV";

    public Task<RangeResponse> RangeAsync(RangeRequest request) => CallAsync(
        ClientConnection.Define<RangeRequest, RangeResponse>(MethodType.Unary, Service, "Range"),
        request,
        isWrite: false);

    public Task<PutResponse> PutAsync(PutRequest request) => CallAsync(
        ClientConnection.Define<PutRequest, PutResponse>(MethodType.Unary, Service, "Put"), request, isWrite: true);

    public Task<DeleteRangeResponse> DeleteAsync(DeleteRangeRequest request) => CallAsync(
        ClientConnection.Define<DeleteRangeRequest, DeleteRangeResponse>(MethodType.Unary, Service, "DeleteRange"),
        request,
        isWrite: true);

    private async Task<TResponse> CallAsync<TRequest, TResponse>(
        Method<TRequest, TResponse> method, TRequest request, bool isWrite)
        where TRequest : class
        where TResponse : class
    {
        ClientOptions remaining = options;
        while (true)
        {
            using ClientConnection connection =
                await ClientDialer.ConnectAsync(remaining, CancellationToken.None).ConfigureAwait(false);
            try
            {
                return await connection.CallAsync(method, request, CancellationToken.None).ConfigureAwait(false);
            }
            catch (RpcException error)
            {
                remaining = remaining with
                {
                    Endpoints = [.. remaining.Endpoints.SkipWhile(url => url != connection.Endpoint).Skip(1)],
                };
                bool isLearner = error.Status.Detail == EtcdError.NotSupportedForLearner.Message;
                bool isUnavailable = !isLearner && ClientFailure.IsUnavailable(error);
                if (remaining.Endpoints.Count > 0 && (isLearner || (isUnavailable && !isWrite)))
                    continue;
                string message = ClientFailure.Describe(error, connection.Endpoint, options);
                if (isWrite && (isUnavailable || error.StatusCode is StatusCode.Unknown or StatusCode.Internal))
                    message += "\nThe write may have been applied. Read the key before you repeat it.";
                throw new ClientCallException(error.StatusCode, message);
            }
        }
    }
}
