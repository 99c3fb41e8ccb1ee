package segments

import (
	"bufio"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"sync"

	"github.com/kvorum/kvorum/internal/backups/backup"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

const (
	formatName    = "kvorum-segment"
	formatVersion = 1
	// headerBytesMax bounds the first line of a segment, with its newline.
	headerBytesMax = 4096
)

// header is the first line of a segment. It is never encrypted.
type header struct {
	Format  string `json:"format"`
	Version int    `json:"version"`
	Number  int64  `json:"number,string"`
	// Base names the object with which the chain begins.
	Base string `json:"base"`
	// Previous is the SHA-256 of the previous header line; empty in the first segment of a chain.
	Previous string `json:"previous,omitempty"`
	// Bytes and SHA256 describe the segment's stored payload. In a chain's first segment, they describe the base object instead.
	Bytes  int64  `json:"bytes,string"`
	SHA256 string `json:"sha256"`
	// Recipients is the fingerprint of the public keys; empty if the chain is not encrypted.
	Recipients string `json:"recipients,omitempty"`
	// LeaseEndMillis is the time before which the writer expects to add another segment. It is 0
	// if the writer has stopped, or has an exclusive lock. See lease.go.
	LeaseEndMillis int64 `json:"lease_end_millis,string,omitempty"`

	// The remaining fields say where the backup ends with this segment, as in its last page.
	Revision        int64  `json:"revision,string"`
	TimeMillis      int64  `json:"time_millis,string"`
	ClusterID       uint64 `json:"cluster_id,string"`
	ClusterUID      string `json:"cluster_uid"`
	Term            uint64 `json:"term,string"`
	NextEntry       uint64 `json:"next_entry,string"`
	LeasesJournaled bool   `json:"leases_journaled"`

	line []byte // the header as it is stored, with its newline
}

// setEnd records the last page of the payload.
func (h *header) setEnd(p *kvpb.BackupPage) {
	h.Revision, h.TimeMillis, h.ClusterID, h.ClusterUID = p.Revision, p.TimeMillis, p.ClusterId, p.ClusterUid
	h.Term, h.NextEntry, h.LeasesJournaled = p.Term, p.NextEntry, p.LeasesJournaled
}

// end returns the last page without its contents, or nil for a nil header.
func (h *header) end() *kvpb.BackupPage {
	if h == nil {
		return nil
	}
	return &kvpb.BackupPage{
		Revision: h.Revision, TimeMillis: h.TimeMillis, ClusterId: h.ClusterID, ClusterUid: h.ClusterUID,
		Term: h.Term, NextEntry: h.NextEntry, LeasesJournaled: h.LeasesJournaled,
	}
}

// encode sets h.line.
func (h *header) encode() error {
	h.Format, h.Version = formatName, formatVersion
	line, err := json.Marshal(h)
	h.line = append(line, '\n')
	return err
}

func checksum(data []byte) string { return fmt.Sprintf("%x", sha256.Sum256(data)) }

// parseHeader reads the header of the segment with a number, and returns what follows it.
func parseHeader(r io.Reader, number int64) (*header, io.Reader, error) {
	rest := bufio.NewReaderSize(r, headerBytesMax)
	line, err := rest.ReadSlice('\n')
	if err != nil && err != io.EOF && !errors.Is(err, bufio.ErrBufferFull) {
		return nil, nil, err
	}
	// Check the format and version first. Only these two fields keep their meaning in later versions of the format.
	var kind struct {
		Format  string `json:"format"`
		Version int    `json:"version"`
	}
	if json.Unmarshal(line, &kind) == nil && kind.Format == formatName && kind.Version > formatVersion {
		return nil, nil, backup.ErrNewer
	}
	h := &header{line: append([]byte(nil), line...)}
	if err != nil || json.Unmarshal(line, h) != nil || h.Format != formatName || h.Version != formatVersion {
		return nil, nil, damaged("the header of the segment is truncated or invalid")
	}
	if h.Number != number {
		return nil, nil, damaged("it contains segment %d: objects were swapped or renamed", h.Number)
	}
	// The first segment of a chain, and no other, has the number of its base and no previous segment.
	start, isBase := parseName(h.Base)
	if !isBase || start == 0 || start > number || (start == number) != (h.Previous == "") {
		return nil, nil, damaged("the header of the segment names an invalid base")
	}
	return h, rest, nil
}

func damaged(format string, args ...any) error {
	return fmt.Errorf("%w: %s", backup.ErrDamaged, fmt.Sprintf(format, args...))
}

var namePattern = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^(\d{20})(\.segment|-[0-9A-Z]{16}\.snapshot)$`) })

func segmentName(number int64) string { return fmt.Sprintf("%020d.segment", number) }

// newBaseName returns a name for a base object that no other upload attempt uses. The extension is not .base, because programs
// that do not know segments would restore such a file without the changes after it.
func newBaseName(number int64) string {
	return fmt.Sprintf("%020d-%.16s.snapshot", number, rand.Text())
}

// parseName returns the number of a segment or base, and 0 for other names.
func parseName(name string) (number int64, isBase bool) {
	m := namePattern().FindStringSubmatch(name)
	if m == nil {
		return 0, false
	}
	number, err := strconv.ParseInt(m[1], 10, 64)
	if err != nil {
		return 0, false
	}
	return number, m[2][0] == '-'
}

// IsName reports whether an object belongs to a backup in this format.
func IsName(name string) bool {
	number, _ := parseName(name)
	return number != 0
}
