package disk

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// Direct is the open flag that bypasses the page cache.
const Direct = unix.O_DIRECT

// Damaged is the error of a file system that needs repair.
const Damaged = unix.EUCLEAN

// Sync flushes a file's data to the device.
func Sync(f *os.File) error { return unix.Fdatasync(int(f.Fd())) }

// WriteBack waits until the file's pages that are being written have reached the device, and then starts writing the file's
// remaining dirty pages. It makes nothing durable, and does nothing where the system call is unavailable. A later Sync does not
// report an error that WriteBack has returned.
func WriteBack(f *os.File) error {
	err := unix.SyncFileRange(int(f.Fd()), 0, 0, unix.SYNC_FILE_RANGE_WAIT_BEFORE|unix.SYNC_FILE_RANGE_WRITE)
	if errors.Is(err, errors.ErrUnsupported) || errors.Is(err, unix.EPERM) {
		return nil
	}
	return os.NewSyscallError("sync_file_range", err)
}

// Forget evicts a file's unused pages from the page cache, so that reads go to the device.
func Forget(f *os.File) error { return unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED) }

// Uncached reports whether reading buf at an offset would wait for the device. It overwrites buf, and
// returns false if the file system cannot tell.
//
// Uncached turns off read-ahead for reads of f, but not for page faults. Otherwise the kernel would treat a read next to cached
// pages as part of a sequential scan, even a non-blocking read. The system call mincore is not used, because systemd's
// @system-service filter forbids it.
func Uncached(f *os.File, buf []byte, offset int64) bool {
	_ = unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_RANDOM)
	n, err := unix.Preadv2(int(f.Fd()), [][]byte{buf}, offset, unix.RWF_NOWAIT)
	return errors.Is(err, unix.EAGAIN) || (err == nil && n < len(buf))
}

// ReadAhead advises the kernel to start reading a part of a file into the page cache.
func ReadAhead(f *os.File, offset, length int64) {
	_ = unix.Fadvise(int(f.Fd()), offset, length, unix.FADV_WILLNEED)
}

// Populate loads mapped pages into memory, on Linux 5.14 and later. Unlike a page fault, the system call lets Go run other
// goroutines on the processor meanwhile.
func Populate(mapped []byte) { _ = unix.Madvise(mapped, unix.MADV_POPULATE_READ) }

// Reserve extends a file and allocates its space.
func Reserve(f *os.File, from, size int64) error {
	return unix.Fallocate(int(f.Fd()), 0, from, size)
}

// Fragment returns the unit of statfs's block counts. That is not Bsize, which is the preferred I/O size and may be much larger.
func Fragment(st *unix.Statfs_t) uint64 {
	if st.Frsize > 0 {
		return uint64(st.Frsize)
	}
	return uint64(st.Bsize)
}
