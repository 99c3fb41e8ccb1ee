package procs

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/kvorum/kvorum/libs/shared/wait"
)

// Evict removes the files below dir from the page cache while the servers run. It tries again
// until at most 1% of their size is cached, because background work reads and writes them.
func (g *Group) Evict(ctx context.Context, dir string) error {
	for {
		for _, p := range g.Procs {
			if err := pageOut(p.Pid(), dir); err != nil {
				return fmt.Errorf("paging out %s: %w", p.Name, err)
			}
		}
		var cached, size int64
		err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
			if err == nil && d.Type().IsRegular() {
				var c, s int64
				c, s, err = evictFile(path)
				cached, size = cached+c, size+s
			}
			if errors.Is(err, fs.ErrNotExist) {
				return nil
			}
			return err
		})
		if err != nil {
			return err
		}
		fmt.Fprintf(os.Stderr, "%d of %d MiB remain in the page cache\n", cached>>20, size>>20)
		if cached <= size/100 || !wait.Sleep(ctx, time.Second) {
			return ctx.Err()
		}
	}
}

// pageOut reclaims the pages that a process has mapped from files below dir, which fadvise skips.
func pageOut(pid int, dir string) error {
	maps, err := os.ReadFile(fmt.Sprintf("/proc/%d/maps", pid))
	if err != nil {
		return err
	}
	fd, err := unix.PidfdOpen(pid, 0)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	for line := range strings.Lines(string(maps)) {
		var from, to uintptr
		if _, err := fmt.Sscanf(line, "%x-%x", &from, &to); err != nil || !strings.Contains(line, dir+"/") {
			continue
		}
		const step = 1 << 30 // one call takes less than 2 GiB
		for ; from < to; from += step {
			iovec := [2]uintptr{from, min(to-from, step)}
			_, _, errno := unix.Syscall6(unix.SYS_PROCESS_MADVISE, uintptr(fd), uintptr(unsafe.Pointer(&iovec)), 1, unix.MADV_PAGEOUT, 0, 0)
			if errno != 0 && errno != unix.ENOMEM { // unmapped meanwhile
				return errno
			}
		}
	}
	return nil
}

// evictFile asks the kernel to drop a file from the page cache. It returns how many of its bytes are still cached,
// and how many it occupies on disk.
func evictFile(path string) (cached, size int64, err error) {
	f, err := os.Open(path)
	if err != nil {
		return 0, 0, err
	}
	defer f.Close()
	var stat unix.Stat_t
	var pages unix.Cachestat_t
	fd := int(f.Fd())
	err = errors.Join(f.Sync(), unix.Fadvise(fd, 0, 0, unix.FADV_DONTNEED), unix.Fstat(fd, &stat), unix.Cachestat(uint(fd), &unix.CachestatRange{}, &pages, 0))
	return int64(pages.Cache) * int64(os.Getpagesize()), stat.Blocks * 512, err
}
