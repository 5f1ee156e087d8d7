using System.Runtime.InteropServices;

namespace EtcdNet.StateMachine.Slabs;

/// <summary>Saves and loads a tree. Each page is followed by its long keys and its children.</summary>
internal static class TreeImage
{
    public static void Write(IImageWriter writer, Epoch epoch, Subtree root)
    {
        writer.Write(MemoryMarshal.AsBytes(new ReadOnlySpan<Subtree>(in root)));
        WritePage(writer, epoch, root.Page);
    }

    public static PageTree Read(IImageReader reader, PagePool pool)
    {
        Subtree root = MemoryMarshal.Read<Subtree>(reader.Read());
        root.Page = ReadPage(reader, pool);
        return new PageTree(pool, root);
    }

    private static void WritePage(IImageWriter writer, Epoch epoch, int number)
    {
        Page page = epoch[number];
        writer.Write(epoch.Pool.Slabs[number]);
        for (int slot = 0; slot < page.Count; slot++)
        {
            if (page.LongKeyNumber(slot) != Page.ShortKey)
                writer.Write(page.KeyToArray(slot));
            if (!page.IsLeaf)
                WritePage(writer, epoch, page.Child(slot).Page);
        }
    }

    private static int ReadPage(IImageReader reader, PagePool pool)
    {
        int number = pool.AddPage();
        Page page = pool[number];
        page.CopyFrom(reader.Read());
        for (int slot = 0; slot < page.Count; slot++)
        {
            if (page.LongKeyNumber(slot) != Page.ShortKey)
                page.SetLongKeyNumber(slot, pool.AddIfLong(reader.Read()));
            if (!page.IsLeaf)
                page.SetChild(slot, page.Child(slot) with { Page = ReadPage(reader, pool) });
        }
        return number;
    }
}

/// <summary>Stores the blocks of an image.</summary>
public interface IImageWriter
{
    /// <summary>Appends a block.</summary>
    void Write(ReadOnlySpan<byte> block);
}

/// <summary>Returns the blocks of an image exactly as they were written.</summary>
public interface IImageReader
{
    /// <summary>Returns the next block, which is valid until the next call.</summary>
    /// <exception cref="InvalidDataException">The image is damaged or unreadable.</exception>
    ReadOnlySpan<byte> Read();
}
