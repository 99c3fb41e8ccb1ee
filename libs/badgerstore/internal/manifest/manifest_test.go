package manifest

import (
	"encoding/binary"
	"testing"
)

// FuzzLastRecord: a record that is appended to any file is found if and only if it is complete.
func FuzzLastRecord(f *testing.F) {
	f.Add([]byte("Bdgr\x00\x00\x00\x08\x00\x00\x00\x01crc_x\xff\xff\xff\xfftorn"), uint8(5))
	f.Fuzz(func(t *testing.T, file []byte, size uint8) {
		_, valid := lastRecord(file)
		if valid < fileHeaderBytes {
			return
		}
		file = append(binary.BigEndian.AppendUint32(file[:valid:valid], uint32(size)), make([]byte, 4+int(size))...)
		if begin, end := lastRecord(file); begin != valid || end != len(file) {
			t.Errorf("got %d..%d, want %d..%d", begin, end, valid, len(file))
		}
		if _, end := lastRecord(file[:len(file)-1]); end != valid {
			t.Errorf("torn: got end %d, want %d", end, valid)
		}
	})
}
