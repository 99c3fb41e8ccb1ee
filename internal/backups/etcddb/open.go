package etcddb

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime/debug"
	"strconv"
	"strings"
	"time"

	"go.etcd.io/bbolt"
	berrors "go.etcd.io/bbolt/errors"
)

// The size of every database is a multiple of sectorBytes, so a remainder shows that a checksum is appended.
const sectorBytes = 512

// view opens a database and calls fn in a read transaction. It fails if the file is corrupt, is not an etcd database, is too new,
// or is in use.
func view(path string, fn func(tx *bbolt.Tx) error) (err error) {
	if err := verify(path); err != nil {
		return err
	}
	// bbolt trusts the offsets in the mapped file, so a corrupt one can cause a memory fault. Turn that into an error.
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("%w (%v)", ErrDamaged, r)
		}
	}()
	db, err := bbolt.Open(path, 0, &bbolt.Options{ReadOnly: true, Timeout: time.Millisecond})
	switch {
	case errors.Is(err, berrors.ErrTimeout):
		return ErrInUse
	case errors.Is(err, berrors.ErrInvalid), errors.Is(err, berrors.ErrVersionMismatch):
		return ErrForeign
	case errors.Is(err, berrors.ErrChecksum):
		return ErrDamaged
	case err != nil:
		return err
	}
	defer db.Close()
	return db.View(func(tx *bbolt.Tx) error {
		if tx.Bucket(bucketKey) == nil || tx.Bucket(bucketMeta) == nil {
			return ErrForeign
		}
		if !known(tx.Bucket(bucketMeta).Get(metaVersion)) {
			return ErrNewer
		}
		return fn(tx)
	})
}

// known reports whether this program supports a storage version. Databases before etcd 3.6 have none.
func known(version []byte) bool {
	if len(version) == 0 {
		return true
	}
	parts := strings.Split(string(version), ".")
	if len(parts) < 2 || parts[0] != "3" {
		return false
	}
	minor, err := strconv.Atoi(parts[1])
	return err == nil && minor <= newestMinor
}

// verify checks the size of a database file, and its checksum if it has one.
func verify(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	size := info.Size()
	switch {
	case !info.Mode().IsRegular():
		return ErrForeign
	case size == 0:
		return errors.New("the file is empty")
	case size%sectorBytes == 0:
		return nil
	case size%sectorBytes != sha256.Size:
		return either(f)
	}
	sum := sha256.New()
	if _, err := io.CopyN(sum, f, size-sha256.Size); err != nil {
		return err
	}
	want, err := io.ReadAll(f)
	if err == nil && !bytes.Equal(sum.Sum(nil), want) {
		err = either(f)
	}
	return err
}

// bboltMagicAt is the offset of bboltMagic in every database.
const bboltMagicAt = 16

var bboltMagic = []byte{0xed, 0xda, 0x0c, 0xed}

// either returns the error for an invalid file: ErrDamaged if it starts like a bbolt database, and otherwise ErrForeign.
func either(f *os.File) error {
	magic := make([]byte, len(bboltMagic))
	if _, err := f.ReadAt(magic, bboltMagicAt); err != nil || !bytes.Equal(magic, bboltMagic) {
		return ErrForeign
	}
	return ErrDamaged
}
