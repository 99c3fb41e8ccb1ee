//go:build !linux

package disk

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// disk_linux.go documents these constants and functions.

const (
	Direct  = 0
	Damaged = unix.EIO
)

func Sync(f *os.File) error { return f.Sync() }

func WriteBack(*os.File) error { return nil }

func Forget(*os.File) error { return nil }

func Uncached(*os.File, []byte, int64) bool { return false }

func ReadAhead(*os.File, int64, int64) {}

func Reserve(*os.File, int64, int64) error { return errors.ErrUnsupported }

func Fragment(st *unix.Statfs_t) uint64 { return uint64(st.Bsize) }

func Populate([]byte) {}
