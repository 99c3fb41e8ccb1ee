//go:build linux

package main

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/kvorum/kvorum/tools/torture/powerfs"
)

// powerDisk is a file system of the torture's own (powerfs).
type powerDisk struct {
	fs   *powerfs.FS
	path string
}

func newPowerDisk(dir string) (disk, error) {
	mountpoint, backing := filepath.Join(dir, "disk"), filepath.Join(dir, "backing")
	for _, d := range []string{mountpoint, backing} {
		if err := os.MkdirAll(d, 0o700); err != nil {
			return nil, err
		}
	}
	f, err := powerfs.Mount(mountpoint, backing, powerfs.Options{})
	if err != nil {
		return nil, fmt.Errorf("mounting a disk that can fail: %w", err)
	}
	return &powerDisk{f, mountpoint}, nil
}

func (d *powerDisk) dir() string             { return d.path }
func (d *powerDisk) files() string           { return d.fs.Files() }
func (d *powerDisk) restore() error          { return d.fs.Restore() }
func (d *powerDisk) hang(on bool)            { d.fs.Hang(on) }
func (d *powerDisk) slow(w, s time.Duration) { d.fs.SetDelay(w, s) }

func (d *powerDisk) cut(rng *rand.Rand) error {
	_, err := d.fs.Cut(rng)
	return err
}

func (d *powerDisk) breakdown(on bool) {
	errno := syscall.Errno(0)
	if on {
		errno = syscall.EIO
	}
	d.fs.FailWrites(errno)
}

func (d *powerDisk) fill(freeBytes uint64) {
	if freeBytes > 0 {
		used, _ := diskUsage(d.fs.Files())
		freeBytes += uint64(used)
	}
	d.fs.Quota(freeBytes)
}

func (d *powerDisk) release() {
	d.hang(false)
	d.slow(0, 0)
	d.breakdown(false)
	d.fill(0)
}

func (d *powerDisk) close() { _ = d.fs.Close() } // the mount goes with the torture
