using EtcdNet.CommandClient;
using EtcdNet.Configuration;
using EtcdNet.StateMachine;
using EtcdNet.Storage;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Faster;
using EtcdNet.Storage.WriteAhead;
using Grpc.Core;

namespace EtcdNet.Cli.Migration;

/// <summary>A migration cannot continue. The message is for the operator.</summary>
internal sealed class MigrationException(string message, Exception? inner = null) : Exception(message, inner)
{
    /// <summary>Returns whether an exception is a failure of a step, as opposed to a bug.</summary>
    public static bool IsFailure(Exception error) => error
        is MigrationException or RpcException or ConfigurationException or DataDirectoryException or IOException
        or InvalidDataException or UnauthorizedAccessException or WalCorruptedException or StateCorruptedException
        or BackendCorruptedException or RecordMissingException or StoreCorruptedException;

    /// <summary>Returns the operator's description of a failure.</summary>
    public static string Describe(Exception error) => error switch
    {
        DiskFailedException failed => failed.Summary,
        RpcException => ClientFailure.Explain(error, endpoint: null),
        _ => error.Message,
    };
}
