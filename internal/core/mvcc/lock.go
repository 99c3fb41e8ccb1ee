package mvcc

import (
	"fmt"

	"github.com/kvorum/kvorum/internal/core/mvcc/internal/lockqueue"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Contenders gives the first contenders of a lock or an election, the holder
// first, up to limit of them.
func (p *Published) Contenders(name []byte, limit int) ([]*kvpb.KeyValue, error) {
	if e := checkKeys(name, nil, new(int)); e != nil {
		return nil, e
	}
	p, view, err := p.open()
	if err != nil {
		return nil, err
	}
	defer view.Close()
	src := p.current(view)
	places, err := p.queues.First(src, name, limit)
	if err != nil {
		return nil, err
	}
	queue := make([]*kvpb.KeyValue, len(places))
	for i, at := range places {
		key := at.Key()
		rec, found, err := src.Get(key)
		if err == nil && (!found || rec.Create != at.Create) {
			err = fmt.Errorf("%w: contender %q of revision %d is gone from the state", store.ErrCorrupt, key, at.Create)
		}
		if err == nil {
			queue[i], err = src.KeyValue(key, &rec, true)
		}
		if err != nil {
			return nil, err
		}
	}
	return queue, nil
}

// Ahead counts the contenders before the one with that key and create revision. found
// is false where it is not in the queue.
func (p *Published) Ahead(key []byte, create int64) (n int64, found bool, err error) {
	at, ok := lockqueue.PlaceOf(key, create)
	if !ok {
		return 0, false, api.Errorf(api.KindBadKey, "key %q is not a lock contender's key", key)
	}
	p, view, err := p.open()
	if err != nil {
		return 0, false, err
	}
	defer view.Close()
	src := p.current(view)
	before, found, err := p.queues.Ahead(src, at)
	return int64(before), found, err
}
