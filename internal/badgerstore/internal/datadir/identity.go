// Package datadir manages the parts of a data directory other than the Raft log and the state: its lock, identity, corruption
// marker and free space. It also defines the errors of all storage packages.
package datadir

import (
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kvorum/kvorum/internal/badgerstore/disk"
	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/internal/system/atomicfile"
)

// The format versions of a data directory. Each cluster version has its own format, because older programs can neither apply the
// log nor read the state of a newer cluster version.
//
// A directory with a format above formatNewest is refused. A format below formatFounded kept the Raft log in a Badger database,
// and is treated as corruption: the node rebuilds itself if the other nodes have all the data, and otherwise changes nothing.
const formatFounded = 2 // cluster version 0: the members are those that founded the cluster

var formatNewest = formatFounded + int(roster.Supported())

// formatOf returns the format that corresponds to the cluster version in m.
func formatOf(m roster.Membership) int { return formatFounded + int(m.Roster.GetVersion()) }

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Identity names the cluster and the node that a data directory belongs to.
type Identity struct {
	ClusterID uint64 `json:"cluster_id"`
	NodeID    uint64 `json:"node_id"`
	Name      string `json:"name"`
}

// IdentityFile is DIR/IDENTITY, as JSON.
type IdentityFile struct {
	Format int `json:"format"`
	Identity
	// Initialized is false until the first start has created the log and the state. After that, a missing log or state is
	// corruption, and is never created again: a node that forgot its votes could vote twice.
	Initialized bool              `json:"initialized"`
	Membership  roster.Membership `json:"membership"`
	// Sum is the CRC-32C of the file's JSON without this field. A single flipped bit in Membership could let a node vote that
	// must not.
	Sum uint32 `json:"sum,omitempty"`
}

// sum computes the correct value of Sum.
func (f IdentityFile) sum() uint32 {
	f.Sum = 0
	raw, err := json.Marshal(f)
	if err != nil {
		panic(err) // the struct has only numbers and strings
	}
	return crc32.Checksum(raw, castagnoli)
}

// whole reports whether the file's checksum is correct.
func (f IdentityFile) whole() bool { return f.Sum == f.sum() }

// OpenIdentity returns the identity file of a directory. In a new directory, it creates the file from want. Otherwise it fails
// unless the stored identity equals want.
func OpenIdentity(dir string, want Identity) (file IdentityFile, err error) {
	got, err := readIdentity(dir)
	switch {
	case err != nil:
		return file, err
	case got == nil:
		file = IdentityFile{Identity: want}
		return file, WriteIdentity(dir, file)
	case got.ClusterID != want.ClusterID:
		return file, fmt.Errorf("%w: %s belongs to cluster %016x (node %q), this is cluster %016x: use another directory, or the initial members and token of that cluster",
			ErrOtherCluster, dir, got.ClusterID, got.Name, want.ClusterID)
	case got.NodeID != want.NodeID || got.Name != want.Name:
		return file, fmt.Errorf("%w: %s belongs to node %q (%016x), this is node %q (%016x): use this node's directory",
			ErrOtherNode, dir, got.Name, got.NodeID, want.Name, want.NodeID)
	}
	return *got, nil
}

// readIdentity returns nil for a new directory.
func readIdentity(dir string) (*IdentityFile, error) {
	path := filepath.Join(dir, "IDENTITY")
	raw, err := os.ReadFile(path)
	if err != nil && Absent(path) {
		if _, err := os.Stat(filepath.Join(dir, "log")); err == nil {
			return nil, Corruptf(dir, "the file IDENTITY is missing, but a Raft log exists")
		}
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("badgerstore: read the identity: %w", err)
	}
	var got IdentityFile
	if err := json.Unmarshal(raw, &got); err != nil {
		return nil, Corruptf(path, "not readable: %v", err)
	}
	switch {
	case got.Format > formatNewest:
		return nil, fmt.Errorf("%w: %s has format %d, this version reads up to %d: start it with the version that wrote it or a newer one",
			ErrNewerFormat, dir, got.Format, formatNewest)
	case got.Format == 0:
		return nil, Corruptf(path, "the format version is missing")
	case got.Format < formatFounded:
		return nil, Corruptf(dir, "it has format %d, which is too old for this version", got.Format)
	case !got.whole():
		return nil, Corruptf(path, "checksum mismatch")
	}
	return &got, nil
}

// Inspect returns a directory's identity and membership without opening it. Both are zero if they are missing
// or unreadable.
func Inspect(dir string) (Identity, roster.Membership) {
	if found, err := readDamage(dir); err == nil && found != nil && found.Replace != nil {
		return found.Replace.Identity, found.Replace.Membership
	}
	if file, err := readIdentity(dir); err == nil && file != nil {
		return file.Identity, file.Membership
	}
	return Identity{}, roster.Membership{}
}

// CheckReadable fails if a directory has an identity that this program cannot read although it is not corrupt, such as that of a
// newer version. Inspect takes such a directory for an empty one, but Create refuses it.
func CheckReadable(dir string) error {
	if _, err := readIdentity(dir); !errors.Is(err, store.ErrCorrupt) {
		return err
	}
	return nil
}

// Create writes the identity of a node that was admitted to a cluster or is being restored. Open then creates the log and the
// state. Create deletes the data of an unfinished start, of an unfinished restore, or of a removed member, and refuses a
// directory with any other data.
func Create(dir string, id Identity, m roster.Membership) (err error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return fmt.Errorf("badgerstore: create the data directory: %w", err)
	}
	lock, err := LockDir(dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, lock.Release()) }()
	old, err := readIdentity(dir)
	switch {
	case err != nil:
		return err
	case old != nil && !slices.Contains([]string{"", roster.StateRemoved, roster.StateRestoring}, old.Membership.State):
		return fmt.Errorf("%w: %s already belongs to node %q", ErrOtherNode, dir, old.Name)
	case old != nil:
		// The identity is deleted last, because a log without an identity would look like corruption.
		states, err := disk.MatchFiles(dir, "state-*")
		for _, path := range append(states, filepath.Join(dir, "log"), filepath.Join(dir, "IDENTITY")) {
			err = errors.Join(err, os.RemoveAll(path))
		}
		if err != nil {
			return fmt.Errorf("badgerstore: reinitialize the data directory: %w", err)
		}
	}
	return WriteIdentity(dir, IdentityFile{Identity: id, Membership: m})
}

// WriteIdentity replaces the identity file atomically and durably.
func WriteIdentity(dir string, file IdentityFile) error {
	// Invalid UTF-8 would not survive the round trip through JSON, and the checksum would not match.
	file.Membership.Reason = strings.ToValidUTF8(file.Membership.Reason, "?")
	file.Format = formatOf(file.Membership)
	file.Sum = file.sum()
	raw, err := json.Marshal(file)
	if err != nil {
		return err
	}
	if err := atomicfile.Replace(filepath.Join(dir, "IDENTITY"), append(raw, '\n')); err != nil {
		return fmt.Errorf("badgerstore: write the identity: %w", err)
	}
	return nil
}

func SyncDir(dir string) error {
	if err := atomicfile.SyncDir(dir); err != nil {
		return fmt.Errorf("badgerstore: flush the directory %s: %w", dir, err)
	}
	return nil
}
