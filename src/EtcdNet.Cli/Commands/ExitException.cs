namespace EtcdNet.Cli.Commands;

/// <summary>Ends a command with an exit code, and a message unless that is empty. The codes are etcdctl's.</summary>
internal sealed class ExitException(int code, string message) : Exception(message)
{
    public const int BadConnection = 2;
    public const int InvalidInput = 3;
    public const int BadFeature = 4;
    public const int Interrupted = 5;
    public const int BadArguments = 128;

    public int Code => code;
}
