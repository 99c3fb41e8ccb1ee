package lsm

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/dgraph-io/badger/v4"

	"github.com/kvorum/kvorum/internal/badgerstore/disk"
	"github.com/kvorum/kvorum/internal/badgerstore/internal/datadir"
)

// syncMemFiles syncs the file of every memtable in dir, and dir itself. A file that disappears meanwhile has become a table, and
// Badger syncs the table before it removes the file.
func syncMemFiles(dir string) error {
	return syncEachMemFile(dir, disk.Sync)
}

// syncLeftFiles syncs the manifest and the memtable files, which a crashed process may have left unsynced. It also evicts them
// from the page cache, so that the next reads come from the device. Tables need neither: a table is synced before the manifest
// lists it, and is never written again.
func syncLeftFiles(dir string) error {
	forget := func(f *os.File) error {
		if err := disk.Sync(f); err != nil {
			return err
		}
		// After an earlier write error, the kernel may have marked pages as clean that never reached the device.
		return disk.Forget(f)
	}
	if err := syncFile(filepath.Join(dir, badger.ManifestFilename), forget); err != nil {
		return err
	}
	return syncEachMemFile(dir, forget)
}

func syncEachMemFile(dir string, sync func(*os.File) error) error {
	numbers, err := memNumbers(dir)
	if err != nil {
		return err
	}
	for _, n := range numbers {
		if err := syncFile(memPath(dir, n), sync); err != nil {
			return err
		}
	}
	return datadir.SyncDir(dir)
}

// syncFile does nothing with a file that is not there.
func syncFile(path string, sync func(*os.File) error) error {
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("badgerstore: open a file to flush: %w", err)
	}
	defer f.Close()
	if err := sync(f); err != nil {
		return fmt.Errorf("badgerstore: flush %s: %w", path, err)
	}
	return nil
}

func memPath(dir string, n int) string { return filepath.Join(dir, fmt.Sprintf("%05d.mem", n)) }

// memNumbers are the numbers of the memtable files in dir, ascending.
func memNumbers(dir string) ([]int, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, fmt.Errorf("badgerstore: list %s: %w", dir, err)
	}
	var numbers []int
	for _, e := range entries {
		name, isMem := strings.CutSuffix(e.Name(), ".mem")
		if n, err := strconv.Atoi(name); isMem && err == nil {
			numbers = append(numbers, n)
		}
	}
	slices.Sort(numbers)
	return numbers, nil
}
