using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance;

/// <summary>Locates the Python, Java and Node.js clients, and skips the test if they are not installed.</summary>
internal static class ClientLibraries
{
    /// <summary>Returns the Python interpreter that has a module.</summary>
    public static string Python(string module)
    {
        const string Interpreter = "/usr/bin/python3";
        Require.Probe($"needs the Python module {module}", $"{Interpreter} -c 'import {module}'");
        return Interpreter;
    }

    /// <summary>Returns the class path of Debian's grpc-java.</summary>
    public static string JavaClassPath()
    {
        string[] names =
        [
            "grpc-api", "grpc-context", "grpc-core", "grpc-netty", "guava", "perfmark-api", "protobuf", "netty-buffer",
            "netty-codec", "netty-codec-http", "netty-codec-http2", "netty-common", "netty-handler", "netty-resolver",
            "netty-transport",
        ];
        string[] jars = [.. names.Select(static name => $"/usr/share/java/{name}.jar")];
        Assert.SkipUnless(jars.All(File.Exists), "needs grpc-java and its libraries, which tests/run installs");
        // Running a source file needs the compiler.
        Require.Program("javac");
        return string.Join(':', jars);
    }

    /// <summary>Returns the value of NODE_PATH.</summary>
    public static string NodeModules()
    {
        string root = Path.Combine(ServerTarget.Artifacts(), "node");
        Assert.SkipUnless(
            File.Exists(Path.Combine(root, "installed.json")),
            "needs Node.js 26, with which tests/run installs clients");
        return Path.Combine(root, "node_modules");
    }
}
