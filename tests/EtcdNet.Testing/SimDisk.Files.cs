using EtcdNet.Storage.Disk;

namespace EtcdNet.Testing;

/// <content>Files and their handles.</content>
public sealed partial class SimDisk
{
    // Holds a file's cached contents, its durable contents and the sectors that differ. The length is treated as data.
    private sealed class SimFile
    {
        private byte[] _now = [];
        private byte[] _durable = [];
        private int _length;
        private int _durableLength;
        private readonly SortedSet<int> _dirty = [];

        // Sectors whose sync failed. They are readable and marked clean, but their on-disk contents are unknown.
        private readonly SortedSet<int> _unknown = [];
        private bool _isLengthUnknown;
        private bool _shared; // copy-on-write: the arrays are shared with a clone or each other

        internal int Length => _length;

        internal int Read(long offset, Span<byte> buffer)
        {
            if (offset >= _length)
                return 0;
            int count = (int)Math.Min(buffer.Length, _length - offset);
            _now.AsSpan((int)offset, count).CopyTo(buffer);
            return count;
        }

        internal void Write(long offset, ReadOnlySpan<byte> bytes)
        {
            Unshare();
            if (offset + bytes.Length > _length)
                SetLength((int)(offset + bytes.Length));
            bytes.CopyTo(_now.AsSpan((int)offset));
            for (int sector = (int)(offset / SectorBytes); sector * SectorBytes < offset + bytes.Length; sector++)
                _dirty.Add(sector);
        }

        internal void SetLength(int length)
        {
            Unshare();
            if (length > _now.Length)
                Array.Resize(ref _now, Math.Max(length, Math.Min(_now.Length * 2, int.MaxValue / 2)));
            if (length < _length)
                _now.AsSpan(length, _length - length).Clear();
            _length = length;
            _isLengthUnknown = false;
        }

        internal void Sync()
        {
            Unshare();
            EnsureDurableRoom();
            _dirty.ExceptWith(_unknown);
            foreach (int sector in _dirty)
                CopySector(_now, _durable, sector);
            // After a failed sync the size is also considered clean, so the durable size grows only to cover later
            // writes.
            int end = _dirty.Count == 0 ? 0 : Math.Min(_length, (_dirty.Max + 1) * SectorBytes);
            _durableLength = _isLengthUnknown ? Math.Max(_durableLength, end) : _length;
            _dirty.Clear();
        }

        internal void FailSync()
        {
            _unknown.UnionWith(_dirty);
            _dirty.Clear();
            _isLengthUnknown = _length != _durableLength;
        }

        internal void DropCache(long offset)
        {
            Unshare();
            EnsureDurableRoom();
            int first = (int)(offset / PageBytes * (PageBytes / SectorBytes));
            foreach (int sector in _unknown.Where(sector => sector >= first && !_dirty.Contains(sector)).ToList())
            {
                CopySector(_durable, _now, sector);
                _unknown.Remove(sector);
            }
        }

        internal void DropClean(Random random)
        {
            Unshare();
            EnsureDurableRoom();
            foreach (int sector in _unknown.Where(sector => !_dirty.Contains(sector) && random.Next(2) == 0).ToList())
            {
                if (random.Next(2) == 0)
                    CopySector(_now, _durable, sector);
                else
                    CopySector(_durable, _now, sector);
                _unknown.Remove(sector);
            }
        }

        internal void Crash(Random random, TornWrites torn)
        {
            Unshare();
            EnsureDurableRoom();
            _dirty.UnionWith(_unknown);
            if (torn == TornWrites.LoseSectors)
            {
                foreach (int sector in _dirty.Where(_ => random.Next(2) == 0))
                    CopySector(_now, _durable, sector);
                if (random.Next(2) == 0)
                    _durableLength = _length;
            }

            _dirty.Clear();
            _unknown.Clear();
            _isLengthUnknown = false;
            _durable.AsSpan(_durableLength).Clear();
            _now = _durable.AsSpan(0, _durableLength).ToArray();
            _length = _durableLength;
        }

        internal SimFile Copy()
        {
            _shared = true;
            return new SimFile { _now = _now, _durable = _now, _length = _length, _durableLength = _length, _shared = true };
        }

        internal void Corrupt(Action<byte[]> change)
        {
            byte[] bytes = ToArray();
            change(bytes);
            Replace(bytes);
        }

        internal void Replace(byte[] bytes)
        {
            _now = _durable = (byte[])bytes.Clone();
            _shared = true;
            _length = _durableLength = bytes.Length;
            _dirty.Clear();
            _unknown.Clear();
            _isLengthUnknown = false;
        }

        internal byte[] ToArray() => _now.AsSpan(0, _length).ToArray();

        private void Unshare()
        {
            if (!_shared)
                return;
            (_now, _durable, _shared) = ((byte[])_now.Clone(), (byte[])_durable.Clone(), false);
        }

        private void EnsureDurableRoom()
        {
            if (_durable.Length < _now.Length)
                Array.Resize(ref _durable, _now.Length);
        }

        private static void CopySector(byte[] from, byte[] to, int sector)
        {
            int start = sector * SectorBytes;
            int count = Math.Min(SectorBytes, Math.Min(from.Length, to.Length) - start);
            if (count > 0)
                from.AsSpan(start, count).CopyTo(to.AsSpan(start));
        }
    }

    private sealed class Handle(SimDisk disk, string path, SimFile file, int incarnation) : IDiskFile
    {
        private bool _closed;

        public string Path => path;

        public bool OverwritesInPlace => !disk.CopiesOnWrite;

        public long Length
        {
            get
            {
                lock (disk._lock)
                    return file.Length;
            }
        }

        public int Read(long offset, Span<byte> buffer)
        {
            disk.DelayRead?.Invoke();
            lock (disk._lock)
            {
                ObjectDisposedException.ThrowIf(_closed, this);
                disk.BeforeRead?.Invoke(path, offset);
                return file.Read(offset, buffer);
            }
        }

        public void Write(long offset, ReadOnlySpan<byte> bytes)
        {
            lock (disk._lock)
            {
                Check("write");
                file.Write(offset, bytes);
            }
        }

        public void Sync()
        {
            lock (disk._lock)
            {
                Check("fdatasync", file.FailSync);
                file.Sync();
            }
        }

        public void WriteOut(long offset, long length)
        {
            Task told;
            lock (disk._lock)
            {
                ObjectDisposedException.ThrowIf(_closed, this);
                if (incarnation != disk._incarnation || disk._failure is not null)
                    throw new DiskFailedException("sync_file_range", path, "an earlier failure stopped this disk", disk._failure);
                if (disk.FailsWriteOut?.Invoke(path) is not { } failure)
                    return;
                file.FailSync();
                told = failure;
            }

            told.Wait();
            var reported = new DiskFailedException("sync_file_range", path, "Input/output error (planted)");
            lock (disk._lock)
                throw disk.Fail(reported);
        }

        public void DropCache(long offset)
        {
            lock (disk._lock)
            {
                Check("fadvise");
                if (!disk.KeepsCache)
                    file.DropCache(offset);
            }
        }

        public void Allocate(long length)
        {
            lock (disk._lock)
            {
                Check("fallocate");
                if (!HasRoomFor(length))
                    throw disk.Fail(new DiskFailedException("fallocate", path, "No space left on device"));
                if (length > file.Length)
                    file.SetLength((int)length);
            }
        }

        public bool TryAllocate(long length)
        {
            lock (disk._lock)
            {
                if (!HasRoomFor(length))
                    return false;
            }

            Allocate(length);
            return true;
        }

        public bool TryPunchHole(long offset, long length)
        {
            lock (disk._lock)
            {
                Check("punch hole");
                long end = Math.Min(offset + length, file.Length);
                if (end > offset)
                    file.Write(offset, new byte[end - offset]);
                return true;
            }
        }

        public void SetLength(long length)
        {
            lock (disk._lock)
            {
                Check("ftruncate");
                file.SetLength((int)length);
            }
        }

        public void Dispose() => _closed = true;

        // Allocation does not reduce the free space, which the test controls.
        private bool HasRoomFor(long length) => length - file.Length <= disk.FreeBytes(path);

        private void Check(string operation, Action? failed = null)
        {
            ObjectDisposedException.ThrowIf(_closed, this);
            if (incarnation != disk._incarnation)
                throw new DiskFailedException(operation, path, "the machine crashed");
            disk.Change(operation, path, failed);
        }
    }
}
