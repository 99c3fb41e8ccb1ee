package backup

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/protocol/deleterun"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Summary describes the contents of a backup.
type Summary struct {
	// These fields describe the base: the store with which the backup begins.
	Revision  int64     `json:"revision,string"`
	Time      time.Time `json:"time"`
	Keys      int64     `json:"keys,string"`
	Leases    int64     `json:"leases,string"`
	Users     int64     `json:"users,string"`
	ClusterID string    `json:"cluster_id"`
	// ClusterUID is empty for backups of etcd, and of clusters below cluster version 2.
	ClusterUID string `json:"cluster_uid,omitempty"`
	// These fields describe the changes after the base, and the size of the base and the changes together.
	Events       int64     `json:"events,string"`
	LastRevision int64     `json:"last_revision,string"`
	LastTime     time.Time `json:"last_time"`

	Bytes int64 `json:"bytes,string"`
	// Count is the number of keys that the base says it has, or 0 if it does not say.
	Count int64 `json:"-"`
	// NextEntry is the number of the first entry of the cluster's journal that the backup lacks, or 0 if it has no journal.
	NextEntry uint64 `json:"-"`
}

// Summaries verifies a file or a directory, and describes its contents. For a directory, there is one Summary for each base with
// the changes after it.
func Summaries(path string) ([]Summary, error) { return Verify(path, nil) }

// Verifier checks the contents of one base and the pages that follow it.
type Verifier interface {
	Add(*kvpb.BackupPage) error
	Complete() error
}

// Verify is like Summaries. Unless newVerifier is nil, it also passes the pages of each base, and those after it, to a new
// Verifier.
func Verify(path string, newVerifier func() Verifier) ([]Summary, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	parts := [][]string{{path}}
	if info.IsDir() {
		if parts, err = chains(path); err != nil {
			return nil, err
		}
	}
	var all []Summary
	for i, files := range parts {
		s, err := (&Pages{files: files, passed: i < len(parts)-1}).Verify(newVerifier)
		if err != nil {
			return nil, err
		}
		all = append(all, s)
	}
	return all, nil
}

// Verify is like the function Verify. The pages must have been opened with the zero Until, and none may have been read yet.
// Verify closes them.
func (b *Pages) Verify(newVerifier func() Verifier) (s Summary, err error) {
	var v Verifier = anyContents{}
	if newVerifier != nil {
		v = newVerifier()
	}
	err = s.addAll(b, v)
	return s, err
}

// anyContents is the Verifier that accepts everything.
type anyContents struct{}

func (anyContents) Add(*kvpb.BackupPage) error { return nil }
func (anyContents) Complete() error            { return nil }

func (s *Summary) addAll(pages *Pages, v Verifier) error {
	defer pages.Close()
	base := pages.files[0]
	for {
		p, err := pages.Next()
		if errors.Is(err, io.EOF) {
			s.Bytes = pages.bytes
			if err := s.Whole(); err != nil {
				return err
			}
			return unrestorable(base, v.Complete())
		} else if err != nil {
			return err
		}
		if err := v.Add(p); err != nil {
			return unrestorable(pages.files[0], err)
		}
		if pages.files[0] != base {
			p.Leases = nil // event files list the same leases again and again
		}
		s.add(p, len(p.Kvs))
	}
}

func unrestorable(file string, err error) error {
	if err != nil {
		return fmt.Errorf("%s cannot be restored: %w", file, err)
	}
	return nil
}

// Whole fails if the backup states its number of keys, and has a different number.
func (s *Summary) Whole() error {
	if s.Keys != s.Count && s.Count != 0 {
		return fmt.Errorf("%w: it has %d keys, expected %d", ErrDamaged, s.Keys, s.Count)
	}
	return nil
}

func (s *Summary) add(p *kvpb.BackupPage, keys int) {
	if s.Revision == 0 {
		s.ClusterID, s.Revision, s.Time, s.Count = fmt.Sprintf("%016x", p.ClusterId), p.Revision, time.UnixMilli(p.TimeMillis).UTC(), p.Count
	}
	s.LastRevision, s.LastTime = p.Revision, time.UnixMilli(p.TimeMillis).UTC()
	s.ClusterUID, s.NextEntry = cmp.Or(s.ClusterUID, p.ClusterUid), p.NextEntry
	s.Keys += int64(keys)
	s.Leases += int64(len(p.Leases))
	s.Events += deleterun.Count(p.Events)
	if p.Auth != nil && !p.Auth.Continues {
		s.Users = 0
	}
	for _, c := range p.Auth.GetChanges() {
		if c.GetAddUser() != nil {
			s.Users++
		} else if c.GetDeleteUser() != nil {
			s.Users--
		}
	}
}

// fieldKvs is kvpb.BackupPage's field of keys.
const fieldKvs = 6

// AddEncoded counts a page without decoding its keys.
func (s *Summary) AddEncoded(page []byte) error {
	var rest []byte
	keys := 0
	for len(page) > 0 {
		field, _, n := protowire.ConsumeField(page)
		if n < 0 {
			return ErrDamaged
		}
		if field == fieldKvs {
			keys++
		} else {
			rest = append(rest, page[:n]...)
		}
		page = page[n:]
	}
	p := &kvpb.BackupPage{}
	if proto.Unmarshal(rest, p) != nil {
		return ErrDamaged
	}
	s.add(p, keys)
	return nil
}
