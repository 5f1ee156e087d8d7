using EtcdNet.Storage.Disk;

namespace EtcdNet.Storage.Tests.Support;

/// <summary>The implementations of <see cref="FileDisk"/>.</summary>
public enum DiskKind
{
    Native,
    Portable,
}

/// <summary>Lets tests that use real files run on both implementations.</summary>
public static class RealDisk
{
    public static TheoryData<DiskKind> Kinds { get; } = [DiskKind.Native, DiskKind.Portable];

    public static FileDisk Create(this DiskKind kind) =>
        kind == DiskKind.Portable ? new PortableDisk() : FileDisk.Create();
}
