namespace EtcdNet.Conformance.Protocol.Frames.Steps;

/// <summary>etcd's two HTTP/2 servers: grpc-go's own in cleartext, and Go's net/http on a shared TLS port.</summary>
[Flags]
internal enum Ports
{
    None = 0,
    Cleartext = 1,
    Tls = 2,
    Both = Cleartext | Tls,
}

/// <summary>Something that a client does. It depends on no other step, so that a sequence can be shrunk.</summary>
/// <param name="Name">The name within its kind. Failures are grouped by it.</param>
/// <param name="RunAsync">Sends the frames. What etcd does with them must not depend on a race.</param>
/// <param name="Harmless">
/// Where etcd is expected to keep the connection. This only guides the generator; the verdict is that of the real etcd.
/// </param>
internal sealed record Step(string Name, Func<Caller, Task> RunAsync, Ports Harmless = Ports.Both);

/// <summary>A family of steps.</summary>
/// <param name="Name">The name in reports.</param>
/// <param name="Weight">How often it is chosen, in addition to the sequences whose seeds select it.</param>
/// <param name="Steps">The variants.</param>
internal sealed record StepKind(string Name, int Weight, IReadOnlyList<Step> Steps);
