namespace EtcdNet.Conformance.Kubernetes;

/// <summary>Kubernetes manifests for kubectl.</summary>
internal static class Manifests
{
    /// <summary>A CustomResourceDefinition for the kind Boat.</summary>
    public const string Boats = """
        apiVersion: apiextensions.k8s.io/v1
        kind: CustomResourceDefinition
        metadata: {name: boats.example.com}
        spec:
          group: example.com
          scope: Namespaced
          names: {plural: boats, singular: boat, kind: Boat}
          versions:
          - name: v1
            served: true
            storage: true
            schema: {openAPIV3Schema: {type: object, properties: {spec: {type: object, properties: {size: {type: integer}}}}}}
        """;

    /// <summary>A custom resource of kind Boat.</summary>
    public const string Boat = "{apiVersion: example.com/v1, kind: Boat, metadata: {name: maria}, spec: {size: 7}}";

    /// <summary>Returns an Event, which expires after its TTL.</summary>
    public static string Event(string aboutNamespace) => $$$"""
        {apiVersion: v1, kind: Event, metadata: {name: opened}, reason: Opened, message: hello, type: Normal,
         involvedObject: {apiVersion: v1, kind: ConfigMap, name: c, namespace: {{{aboutNamespace}}}}}
        """;

    public static string Deployment(int replicas) => $$$"""
        apiVersion: apps/v1
        kind: Deployment
        metadata: {name: web}
        spec:
          replicas: {{{replicas}}}
          selector: {matchLabels: {app: web}}
          template:
            metadata: {labels: {app: web}}
            spec: {containers: [{name: web, image: nginx}]}
        """;

    /// <summary>Returns the JSON of an object that has only a name. The path of the request gives its kind.</summary>
    public static string Named(string name) => $$$"""{"metadata": {"name": "{{{name}}}"}}""";

    /// <summary>Returns a multi-document manifest of objects that have only a name.</summary>
    public static string Plain(string kind, IEnumerable<string> names) =>
        string.Concat(names.Select(name => $"---\n{{apiVersion: v1, kind: {kind}, metadata: {{name: {name}}}}}\n"));
}
