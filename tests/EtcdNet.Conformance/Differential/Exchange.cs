using Google.Protobuf;

namespace EtcdNet.Conformance.Differential;

/// <summary>A request and the normalized responses of both servers.</summary>
/// <param name="Rpc">The short name of the RPC.</param>
/// <param name="Request">The request.</param>
/// <param name="Headers">The extra headers sent with the request.</param>
/// <param name="Expected">The oracle's response.</param>
/// <param name="Answered">The tested server's response.</param>
/// <param name="IsLost">Whether the call was waiting in a queue when its key was deleted.</param>
internal sealed record Exchange(string Rpc, IMessage Request, IReadOnlyDictionary<string, string> Headers, Outcome Expected, Outcome Answered, bool IsLost = false);
