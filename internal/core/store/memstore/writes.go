package memstore

import "github.com/kvorum/kvorum/internal/core/store"

// ScanWrites implements store.WriteScanner.
func (v *view) ScanWrites(lower, upper []byte, through store.TS, fn func(store.TS) (bool, error)) error {
	through = min(through, v.ts)
	for from := (version{key: string(lower), ts: through}); ; {
		got, found, err := v.versionFrom(from)
		if err != nil || !found || upper != nil && got.key >= string(upper) {
			return err
		}
		if got.ts > through {
			from = version{key: got.key, ts: through}
			continue
		}
		older, err := fn(got.ts)
		if err != nil {
			return err
		}
		from = (version{key: got.key + "\x00", ts: through})
		if older && got.ts > 0 {
			from = version{key: got.key, ts: got.ts - 1}
		}
	}
}

// versionFrom returns the first version at or after the pivot.
func (v *view) versionFrom(pivot version) (got version, found bool, err error) {
	v.state.mu.RLock()
	defer v.state.mu.RUnlock()
	if v.state.closed {
		return got, false, store.ErrClosed
	}
	v.state.versions.Ascend(pivot, func(first version) bool {
		got, found = first, true
		return false
	})
	return got, found, nil
}
