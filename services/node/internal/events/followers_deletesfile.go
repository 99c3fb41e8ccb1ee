package events

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/protocol/eventwindow"
	"github.com/kvorum/kvorum/internal/system/atomicfile"
	"github.com/kvorum/kvorum/libs/api"
)

// deletesFile is the name of the file in the data directory that has the summary of the compacted deletes. Its first line is the
// CRC-32 of the rest, which is a savedDeletes in JSON. A node that lacks the file only has fewer proofs.
const deletesFile = "compacted-deletes"

// savedDeletes says that Spans contain every delete of a cluster in the revisions (Since, Through].
type savedDeletes struct {
	ClusterUID string               `json:"cluster_uid"`
	Since      int64                `json:"since"`
	Through    int64                `json:"through"`
	Spans      eventwindow.KeySpans `json:"spans"`
}

// OpenCompactedDeletes continues the summary in a data directory if it belongs to p, the state that the node has opened. Otherwise
// it starts a new summary at the first revision, in case the node has never trimmed its history.
func OpenCompactedDeletes(dataDir string, p *mvcc.Published, log *slog.Logger) *CompactedDeletes {
	d := &CompactedDeletes{path: filepath.Join(dataDir, deletesFile), saved: -1, through: api.End(0)}
	file, err := readDeletes(d.path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		log.Warn("cannot read the summary of compacted deletes: quiet etcd watches may end as compacted when they resume here", "error", err)
	}
	// Save never passes the durable state, so a file that is ahead of the state was not written with it.
	if err == nil && file.ClusterUID == p.Roster.GetUid() && file.Through <= p.Compacted {
		d.spans, d.since, d.through, d.saved = file.Spans, file.Since, api.End(file.Through), file.Through
	}
	return d
}

func readDeletes(path string) (file savedDeletes, err error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return file, err
	}
	sum, body, _ := bytes.Cut(data, []byte("\n"))
	if string(sum) != deletesChecksum(body) {
		return file, fmt.Errorf("%s has a wrong checksum", path)
	}
	err = json.Unmarshal(body, &file)
	return file, err
}

func deletesChecksum(body []byte) string { return fmt.Sprintf("%08x", crc32.ChecksumIEEE(body)) }

// Save reads the deletes up to the compacted revision of p, and writes the summary to its file. durable is the compacted revision
// of the last checkpoint, which must not be newer than p. One goroutine calls Save, before it trims that history. After an error,
// the node may trim all the same: it then has fewer proofs, but no wrong ones.
func (d *CompactedDeletes) Save(p *mvcc.Published, durable int64) (err error) {
	if durable <= d.saved || p.Roster.GetUid() == "" {
		return nil
	}
	d.saved = durable // after an error, the next compaction tries again
	for done := false; !done; {
		if done, err = d.readPage(p); err != nil {
			return err
		}
	}
	spans, since := d.summary()
	if since > durable {
		return nil
	}
	body, err := json.Marshal(savedDeletes{ClusterUID: p.Roster.GetUid(), Since: since, Through: durable, Spans: spans})
	if err != nil {
		return err
	}
	return atomicfile.Replace(d.path, append([]byte(deletesChecksum(body)+"\n"), body...))
}
