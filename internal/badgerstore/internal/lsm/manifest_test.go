package lsm

import (
	"encoding/binary"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

func TestDrop(t *testing.T) {
	const header, a, b = "Bdgr\x00\x00\x00\x08", "\x00\x00\x00\x01crc_a", "\x00\x00\x00\x02crc_bb"
	after := func(drop func(string) error, file string) string {
		path := must.TempFile(t, "MANIFEST", file)
		must.OK(t, drop(path))
		return string(must.ReadFile(t, path))
	}
	for _, c := range []struct{ earlier, last, torn string }{
		{header, "", ""}, {header, "", a[:8]}, {header + a, b, ""}, {header, a, b[:3]}, {header, a, b[:9]},
	} {
		file := c.earlier + c.last + c.torn
		if got := after(dropTornManifestRecord, file); got != c.earlier+c.last {
			t.Errorf("DropTorn leaves %q of %q", got, file)
		}
		if got := after(dropLastManifestRecord, file); got != c.earlier {
			t.Errorf("DropLast leaves %q of %q", got, file)
		}
	}
}

// FuzzLastRecord: a record that is appended to any file is found if and only if it is complete.
func FuzzLastRecord(f *testing.F) {
	f.Add([]byte("Bdgr\x00\x00\x00\x08\x00\x00\x00\x01crc_x\xff\xff\xff\xfftorn"), uint8(5))
	f.Fuzz(func(t *testing.T, file []byte, size uint8) {
		_, valid := lastManifestRecord(file)
		if valid < manifestHeaderBytes {
			return
		}
		file = append(binary.BigEndian.AppendUint32(file[:valid:valid], uint32(size)), make([]byte, 4+int(size))...)
		if begin, end := lastManifestRecord(file); begin != valid || end != len(file) {
			t.Errorf("got %d..%d, want %d..%d", begin, end, valid, len(file))
		}
		if _, end := lastManifestRecord(file[:len(file)-1]); end != valid {
			t.Errorf("torn: got end %d, want %d", end, valid)
		}
	})
}
