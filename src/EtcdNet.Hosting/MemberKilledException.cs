namespace EtcdNet.Hosting;

/// <summary>The member was stopped deliberately, without a graceful shutdown.</summary>
internal sealed class MemberKilledException() : Exception("the member was killed");
