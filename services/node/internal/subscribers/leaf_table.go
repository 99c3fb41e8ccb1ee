package subscribers

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"iter"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/system/atomicfile"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/position"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

const (
	// leafTableFile is the file in the data directory in which the positions of leaf links are saved. It is needed when all nodes
	// restart. An outdated file only causes more events to be resent.
	leafTableFile = "leaf-links.json"
	// leafTableSaveEvery is the interval at which the confirmed positions of leaf links are saved, and at which all of them are sent to
	// the other nodes.
	leafTableSaveEvery = 10 * time.Second
	// leafRecordsMax bounds the table, at about 300 bytes for a typical record. Those with the oldest positions are forgotten.
	leafRecordsMax = 16384
	// subjectRecords is the subject, in the internal account, on which nodes send each other their records of leaf links. An
	// empty message asks the other nodes for all their records.
	subjectRecords = "delivery.leaf-links"
)

// leafRecord says that a leaf node has the newest event of every key in Scope that has not changed after Position.
type leafRecord struct {
	// Connected orders the connections of a leaf node. It is approximately the Unix time in milliseconds at which the connection
	// began.
	Connected int64        `json:"connected"`
	Position  api.Position `json:"position"`
	Scope     leafScope    `json:"scope,omitzero"`
	// Since takes the place of Position for the keys outside Scope. It is where the link began, or zero if that is unknown.
	Since api.Position `json:"since,omitzero"`
}

// provisional is the value of record.Connected for a leaf link that connected before this node had received the other nodes'
// records. The value is so low that any record from another node replaces the provisional record.
const provisional = 1

// leafTableContents is the JSON format of the saved file (leafTableFile) and of the messages on subjectRecords.
type leafTableContents struct {
	ClusterUID string                `json:"cluster_uid"`
	Links      map[string]leafRecord `json:"links"` // by natsbus.LeafLink.Identity
	// AllOf is the name of the sending node if Links has all of that node's records, and otherwise empty.
	AllOf string `json:"all_of,omitempty"`
}

// leafTable has the records of all leaf nodes of a cluster. Any goroutine may use it.
type leafTable struct {
	path, uid         string
	log               *slog.Logger
	shareNow, saveNow wait.Signal
	filled            chan struct{} // closed when the first record is stored

	mu            sync.Mutex
	all, unshared map[string]leafRecord
	unsaved       bool
	heard         map[string]bool // the names of the nodes that have sent all their records
}

func loadLeafTable(dir, uid string, log *slog.Logger) *leafTable {
	t := &leafTable{
		path: filepath.Join(dir, leafTableFile), uid: uid, log: log, shareNow: wait.NewSignal(), saveNow: wait.NewSignal(),
		all: map[string]leafRecord{}, unshared: map[string]leafRecord{}, heard: map[string]bool{}, filled: make(chan struct{}),
	}
	data, err := os.ReadFile(t.path)
	if err == nil {
		err = t.merge(data)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		log.Warn("cannot read the positions of leaf links; taking those of the other nodes", "file", t.path, "error", err)
	}
	return t
}

// recordIfUnknown reports whether a leaf link has no record, or only a provisional one. If the link has none, a provisional
// record is created at once. The link is already receiving the events after start, so a node to which it reconnects must not
// treat it as new.
func (t *leafTable) recordIfUnknown(link string, start api.Position, restored bool) bool {
	r, known := t.find(link)
	if known {
		return r.Connected == provisional
	}
	if restored {
		start = api.Position{}
	}
	t.confirmed(link, leafRecord{Connected: provisional, Position: start})
	return true
}

// connected records a new connection, which gets the events after start. That may be before those that the leaf node had.
// An unknown leaf node lacks nothing, unless the store is restored.
func (t *leafTable) connected(link string, readable leafScope, start api.Position, restored bool) (r leafRecord, known bool) {
	r, known = t.find(link)
	known = known && r != leafRecord{Connected: provisional, Position: start}
	r.Connected = max(r.Connected+1, time.Now().UnixMilli())
	if !known && !restored {
		r.Position, r.Since = start, start
	}
	r.Position = earlier(r.Position, start)
	r.Since = earlier(r.Since, r.Position)
	r.Scope = cmp.Or(r.Scope, readable)
	t.confirmed(link, r)
	return r, known
}

func earlier(a, b api.Position) api.Position {
	return slices.MinFunc([]api.Position{a, b}, api.Position.Compare)
}

// find returns a link's record, or else the lowest of the same leaf node with another principal, as before users were enabled.
func (t *leafTable) find(link string) (r leafRecord, known bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if r, known = t.all[link]; known && r.Connected != provisional {
		return r, true
	}
	leafNode, _, _ := strings.Cut(link, ".")
	for other, candidate := range t.all {
		if name, _, _ := strings.Cut(other, "."); name == leafNode && (!known || r.Position.After(candidate.Position)) {
			r, known = candidate, true
		}
	}
	return r, known
}

// lowest returns the lowest position that is recorded for any of the given leaf links.
func (t *leafTable) lowest(links iter.Seq[string]) api.Position {
	t.mu.Lock()
	defer t.mu.Unlock()
	lowest := position.Future
	for link := range links {
		if r, known := t.all[link]; known {
			lowest = earlier(lowest, r.Position)
		}
	}
	return lowest
}

// confirmed records the position that a leaf link of this node has confirmed, and schedules sending it to the other nodes.
func (t *leafTable) confirmed(link string, r leafRecord) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.put(link, r)
	t.unshared[link] = r
	t.shareNow.Notify()
}

// put stores a record if it is newer than the present one. The caller holds t.mu.
func (t *leafTable) put(link string, r leafRecord) {
	old := t.all[link]
	if cmp.Or(cmp.Compare(r.Connected, old.Connected), r.Position.Compare(old.Position)) <= 0 {
		return
	}
	if len(t.all) == 0 {
		close(t.filled)
	}
	t.all[link], t.unsaved = r, true
	if r.Connected != old.Connected {
		t.saveNow.Notify()
	}
	if len(t.all) > leafRecordsMax {
		delete(t.all, slices.MinFunc(slices.Collect(maps.Keys(t.all)), func(a, b string) int {
			return cmp.Or(t.all[a].Position.Compare(t.all[b].Position), cmp.Compare(t.all[a].Connected, t.all[b].Connected))
		}))
	}
}

// merge adds encoded records, unless they are another cluster's.
func (t *leafTable) merge(data []byte) error {
	var c leafTableContents
	if err := json.Unmarshal(data, &c); err != nil || c.ClusterUID != t.uid {
		return err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for link, r := range c.Links {
		t.put(link, r)
	}
	t.heard[c.AllOf] = true
	return nil
}

// heardFrom reports whether a node has sent all its records.
func (t *leafTable) heardFrom(node string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.heard[node]
}

func (t *leafTable) encode(links map[string]leafRecord, allOf string) []byte {
	data, _ := json.Marshal(leafTableContents{t.uid, links, allOf}) // only strings and numbers
	return data
}

// share exchanges records with the other nodes until ctx ends. A later exchange makes up for a lost message.
func (t *leafTable) share(ctx context.Context, nc *nats.Conn, node string) {
	asked := wait.NewSignal()
	_, err := nc.Subscribe(subjectRecords, func(m *nats.Msg) {
		if len(m.Data) == 0 {
			asked.Notify()
		} else if err := t.merge(m.Data); err != nil {
			t.log.Warn("cannot read another node's positions of leaf links", "error", err)
		}
	})
	if err != nil {
		return // the node is stopping
	}
	var ticks <-chan time.Time // nil in a cluster without leaf links
	for filled := t.filled; ; wait.Sleep(ctx, wait.Tick) {
		links, allOf := t.all, node
		select {
		case <-ctx.Done():
			return
		case <-t.shareNow:
			links, allOf = t.unshared, ""
		case <-filled:
			filled, ticks = nil, time.Tick(leafTableSaveEvery)
		case <-asked:
		case <-ticks:
		}
		t.mu.Lock()
		links = maps.Clone(links)
		clear(t.unshared)
		t.mu.Unlock()
		if len(links) > 0 || allOf != "" {
			_ = nc.Publish(subjectRecords, t.encode(links, allOf))
		}
	}
}

// keepSaved saves the table after changes until ctx ends, and once more before it returns.
func (t *leafTable) keepSaved(ctx context.Context) {
	defer t.save()
	select {
	case <-t.filled: // a cluster without leaf links needs no timer
	case <-ctx.Done():
	}
	for ticks := time.Tick(leafTableSaveEvery); ; wait.Sleep(ctx, leafConfirmEvery) {
		select {
		case <-ctx.Done():
			return
		case <-t.saveNow:
		case <-ticks:
		}
		t.save()
	}
}

func (t *leafTable) save() {
	t.mu.Lock()
	links, unsaved := maps.Clone(t.all), t.unsaved
	t.unsaved = false
	t.mu.Unlock()
	if !unsaved {
		return
	}
	if err := atomicfile.Replace(t.path, t.encode(links, "")); err != nil {
		t.log.Warn("cannot save the positions of leaf links", "error", err)
		t.mu.Lock()
		t.unsaved = true
		t.mu.Unlock()
	}
}
