package lsm

import (
	"encoding/binary"
	"errors"
	"os"
)

// This file removes the remains of a failed append from Badger's MANIFEST file. Nothing
// may be appended to the file afterwards until the database is reopened.

// A manifest file is a header followed by records. A record is: length (4 bytes), CRC-32C (4 bytes), changes.
const (
	manifestHeaderBytes       = 8
	manifestRecordHeaderBytes = 8
)

// dropTornManifestRecord removes an incomplete record from the end of the manifest. Badger would report the record as corruption if its
// declared length exceeds the size of the file.
func dropTornManifestRecord(path string) error {
	file, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	_, end := lastManifestRecord(file)
	return truncateManifest(path, end)
}

// dropLastManifestRecord removes the last complete record.
func dropLastManifestRecord(path string) error {
	file, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	begin, _ := lastManifestRecord(file)
	return truncateManifest(path, begin)
}

// lastManifestRecord returns the bounds of the last complete record, which are equal if there is none.
func lastManifestRecord(file []byte) (begin, end int) {
	begin = min(manifestHeaderBytes, len(file))
	for end = begin; len(file)-end >= manifestRecordHeaderBytes; {
		size := manifestRecordHeaderBytes + int64(binary.BigEndian.Uint32(file[end:]))
		if size > int64(len(file)-end) {
			break
		}
		begin, end = end, end+int(size)
	}
	return begin, end
}

func truncateManifest(path string, size int) error {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	return errors.Join(f.Truncate(int64(size)), f.Sync(), f.Close())
}
