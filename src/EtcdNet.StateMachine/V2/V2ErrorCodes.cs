namespace EtcdNet.StateMachine.V2;

/// <summary>The error codes of the v2 API. <see cref="Message"/> describes each of them.</summary>
public static class V2ErrorCodes
{
    public const int KeyNotFound = 100;
    public const int TestFailed = 101;
    public const int NotFile = 102;
    public const int NotDir = 104;
    public const int NodeExist = 105;
    public const int RootReadOnly = 107;
    public const int DirNotEmpty = 108;
    public const int Unauthorized = 110;
    public const int PrevValueRequired = 201;
    public const int TtlNaN = 202;
    public const int IndexNaN = 203;
    public const int InvalidField = 209;
    public const int InvalidForm = 210;
    public const int RefreshValue = 211;
    public const int RefreshTtlRequired = 212;
    public const int RaftInternal = 300;
    public const int LeaderElect = 301;
    public const int WatcherCleared = 400;
    public const int EventIndexCleared = 401;

    /// <summary>Returns the message that clients receive with a code, or an empty string for an unknown code.</summary>
    public static string Message(int code) => code switch
    {
        KeyNotFound => "Key not found",
        TestFailed => "Compare failed",
        NotFile => "Not a file",
        NotDir => "Not a directory",
        NodeExist => "Key already exists",
        RootReadOnly => "Root is read only",
        DirNotEmpty => "Directory not empty",
        Unauthorized => "The request requires user authentication",
        PrevValueRequired => "PrevValue is Required in POST form",
        TtlNaN => "The given TTL in POST form is not a number",
        IndexNaN => "The given index in POST form is not a number",
        InvalidField => "Invalid field",
        InvalidForm => "Invalid POST form",
        RefreshValue => "Value provided on refresh",
        RefreshTtlRequired => "A TTL must be provided on refresh",
        RaftInternal => "Raft Internal Error",
        LeaderElect => "During Leader Election",
        WatcherCleared => "watcher is cleared due to etcd recovery",
        EventIndexCleared => "The event in requested index is outdated and cleared",
        _ => "",
    };
}
