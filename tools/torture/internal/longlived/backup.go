package longlived

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/backup"
)

// TrackBackup counts each new file of events in a following backup as progress.
func (g *Group) TrackBackup(dir string) {
	known := 0
	g.start("backup", time.Second, func(_ context.Context, advance func()) error {
		files, err := filepath.Glob(filepath.Join(dir, "*.events"))
		for ; known < len(files); known++ {
			advance()
		}
		return err
	})
}

// CheckBackup fails unless a backup has every acknowledged step. Call it after Stop.
func (g *Group) CheckBackup(dir string) error {
	state, err := replay(dir)
	if err != nil {
		return err
	}
	keys := slices.Sorted(maps.Keys(state))
	for _, s := range g.sequences {
		var kvs []*kvpb.KeyValue
		for _, key := range keys {
			if strings.HasPrefix(key, s.prefix) {
				kvs = append(kvs, state[key])
			}
		}
		if _, err := s.checkState(kvs, s.acknowledged.Load()); err != nil {
			return err
		}
	}
	return nil
}

// replay returns the keys at the end of a backup. It fails if a version is missing on the way.
func replay(dir string) (map[string]*kvpb.KeyValue, error) {
	pages, err := backup.Open(dir, backup.Until{})
	if err != nil {
		return nil, err
	}
	defer pages.Close()
	state := map[string]*kvpb.KeyValue{}
	for {
		page, err := pages.Next()
		if errors.Is(err, io.EOF) {
			return state, nil
		}
		if err != nil {
			return nil, err
		}
		for _, kv := range page.Kvs {
			state[string(kv.Key)] = kv
		}
		for _, e := range page.Events {
			switch key := string(e.Kv.Key); {
			case e.Type == kvpb.Event_DELETE:
				delete(state, key)
			case e.Kv.Version != state[key].GetVersion()+1:
				return nil, fmt.Errorf("version %d of %s follows version %d", e.Kv.Version, key, state[key].GetVersion())
			default:
				state[key] = e.Kv
			}
		}
	}
}
