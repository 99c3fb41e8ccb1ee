package client

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvjson"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/keyspace"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

const (
	cacheFormat = 1
	// cachePause is the least time between two writes of a cache file.
	cachePause = time.Second
	// cacheRefresh is how far the time in a cache file may fall behind while the keys do not change.
	cacheRefresh = time.Minute
)

// CacheFile keeps a copy of the view's keys in a file with mode 600. If no node answers, the view opens from that file, and
// follows the store as soon as one does: see View.FromCache and AllowOffline. A refused login or permission is no outage, and
// fails as it does without a file.
//
// Client.View fails with ErrBadRequest if the file is damaged, has the keys of another span, or cannot be created. A failure
// to replace it, as on a full disk, does not stop the view: it is passed to report, which may be nil.
func CacheFile(path string, report func(error)) ViewOption {
	return func(v *View) { v.cache = &viewCache{path: path, span: v.span, report: report, due: wait.NewSignal()} }
}

// cacheContent is the JSON of a cache file. The packages for Python and TypeScript have the same format: see
// libs/api/WATCHING.md.
type cacheContent struct {
	Format     int             `json:"format"`
	Key        []byte          `json:"key_base64"`
	RangeEnd   []byte          `json:"range_end_base64"`
	ClusterUID string          `json:"cluster_uid"`
	Confirmed  time.Time       `json:"confirmed"`
	Snapshot   json.RawMessage `json:"snapshot"` // a kvpb.RangeResponse
}

// viewCache is the cache file of a view. After the view has opened, only the goroutine of keep uses it, apart from due.
type viewCache struct {
	path   string
	span   Span
	report func(error)
	due    wait.Signal // the view has a new snapshot, or was confirmed
	stored viewState   // what the file has
}

// load reads the file into c.stored, if it exists.
func (c *viewCache) load() error {
	data, err := os.ReadFile(c.path)
	if errors.Is(err, fs.ErrNotExist) && c.path != "" {
		return nil
	} else if err != nil {
		return api.Errorf(api.KindBadRequest, "the cache file %q cannot be read: %v", c.path, err)
	}
	state, err := parseCache(data, c.span)
	if err != nil {
		return api.Errorf(api.KindBadRequest, "the cache file %q %v: delete it, or name another file", c.path, err)
	}
	c.stored = state
	return nil
}

func parseCache(data []byte, span Span) (viewState, error) {
	damaged := errors.New("is damaged, or is not a cache file")
	var content cacheContent
	var keys kvpb.RangeResponse
	if json.Unmarshal(data, &content) != nil || content.Format != cacheFormat || content.Confirmed.IsZero() ||
		kvjson.Unmarshal(content.Snapshot, &keys) != nil {
		return viewState{}, damaged
	}
	if !bytes.Equal(content.Key, span.key) || !bytes.Equal(content.RangeEnd, span.end) {
		return viewState{}, fmt.Errorf("has other keys, which begin at %.100q", content.Key)
	}
	s := &Snapshot{revision: keys.GetRevision(), clusterUID: content.ClusterUID}
	for _, kv := range keys.GetKvs() {
		if !keyspace.Contains(span.key, span.end, kv.GetKey()) {
			return viewState{}, damaged
		}
		s.keys = s.keys.Set(string(kv.GetKey()), optional(kv))
	}
	if int64(s.Len()) != keys.GetCount() {
		return viewState{}, damaged
	}
	now := time.Now() // it has a monotonic reading, so the age grows even if the clock was set back
	return viewState{snapshot: s, confirmed: now.Add(-max(now.Sub(content.Confirmed), 0)), fromCache: true}, nil
}

// keep writes the file whenever the view has changed, and once more when it has ended.
func (c *viewCache) keep(v *View, ended <-chan struct{}) {
	for last := false; !last; {
		select {
		case <-c.due:
		case <-ended:
			last = true
		}
		s := v.state()
		if s.snapshot == c.stored.snapshot && s.confirmed.Sub(c.stored.confirmed) < cacheRefresh {
			continue
		}
		if err := c.save(s); err != nil && c.report != nil {
			c.report(err)
		}
		select {
		case <-time.After(cachePause):
		case <-ended:
		}
	}
}

func (c *viewCache) save(s viewState) error {
	data, err := encodeCache(s, c.span)
	if err == nil {
		err = replaceFile(c.path, data)
	}
	if err != nil {
		return api.Errorf(api.KindBadRequest, "the cache file %q cannot be written: %v", c.path, err)
	}
	c.stored = s
	return nil
}

func encodeCache(s viewState, span Span) ([]byte, error) {
	keys := &kvpb.RangeResponse{Revision: s.snapshot.revision, Count: int64(s.snapshot.Len())}
	for kv := range s.snapshot.List("") {
		keys.Kvs = append(keys.Kvs, kv.Proto())
	}
	snapshot, err := kvjson.Marshal(keys)
	if err != nil {
		return nil, err
	}
	return json.Marshal(cacheContent{
		Format: cacheFormat, Key: span.key, RangeEnd: span.end,
		ClusterUID: s.snapshot.clusterUID, Confirmed: s.confirmed.UTC(), Snapshot: snapshot,
	})
}

// replaceFile replaces a file atomically, also if several processes write it. The new file has mode 600.
func replaceFile(path string, data []byte) error {
	f, err := os.CreateTemp(filepath.Dir(path), ".kvorum-*")
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	if err = errors.Join(err, f.Sync(), f.Close()); err == nil {
		err = os.Rename(f.Name(), path)
	}
	if err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	return nil
}
