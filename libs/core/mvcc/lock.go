package mvcc

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/store"
)

// The contenders of a lock are the keys made of its name, a slash and the 16
// lower-case hex digits of a lease. The one with the lowest create revision
// holds it, and that revision is its fence. Of contenders created in one
// revision, which the requests for locks never do, the one with the lowest key
// comes first.
const contenderDigits = 16

func isContender(suffix []byte) bool {
	if len(suffix) != contenderDigits {
		return false
	}
	for _, c := range suffix {
		if (c < '0' || c > '9') && (c < 'a' || c > 'f') {
			return false
		}
	}
	return true
}

// fence is the create revision of a lock's holder, 0 where there is none.
func fence(src *source, name []byte) (int64, error) {
	holder, err := src.first(name, 1)
	if err != nil || len(holder) == 0 {
		return 0, err
	}
	return holder[0].create, nil
}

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
	places, err := src.first(name, limit)
	if err != nil {
		return nil, err
	}
	queue := make([]*kvpb.KeyValue, len(places))
	for i, at := range places {
		key := at.key()
		rec, found, err := src.get(key)
		if err == nil && (!found || rec.create != at.create) {
			err = fmt.Errorf("%w: contender %q of revision %d is gone from the state", store.ErrCorrupt, key, at.create)
		}
		if err == nil {
			queue[i], err = src.keyValue(key, &rec, true)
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
	at, ok := placeOf(key, create)
	if !ok {
		return 0, false, api.Errorf(api.KindBadKey, "key %q is not a lock contender's key", key)
	}
	p, view, err := p.open()
	if err != nil {
		return 0, false, err
	}
	defer view.Close()
	src := p.current(view)
	before, found, err := src.ahead(at)
	return int64(before), found, err
}

// first gives the first contenders of a name, up to limit of them.
func (s *source) first(name []byte, limit int) ([]contender, error) {
	if s.queues.has(contender{name: string(name)}) {
		var found []contender
		s.queues.tree.Ascend(contender{name: string(name), create: 1}, func(p contender) bool {
			if p.name != string(name) || len(found) == limit {
				return false
			}
			found = append(found, p)
			return true
		})
		return found, nil
	}
	all, err := s.readQueue(name)
	return all[:min(limit, len(all))], err
}

// ahead counts the contenders before one; found is false where it is not in the queue.
func (s *source) ahead(p contender) (n int, found bool, err error) {
	head := contender{name: p.name}
	if s.queues.has(head) {
		return s.queues.rank(p) - s.queues.rank(head) - 1, s.queues.has(p), nil
	}
	all, err := s.readQueue([]byte(p.name))
	if err != nil {
		return 0, false, err
	}
	n, found = slices.BinarySearchFunc(all, p, contender.compare)
	return n, found, nil
}

// readQueue reads all contenders of a name from the state.
func (s *source) readQueue(name []byte) (all []contender, err error) {
	prefix := append(bytes.Clone(name), '/')
	// All that begins with a digit, and a little more.
	lower, upper := append(bytes.Clone(prefix), '0'), append(bytes.Clone(prefix), 'f'+1)
	own := string(name)
	err = s.scan(lower, upper, false, func(i *item) (bool, error) {
		if !isContender(i.key[len(prefix):]) {
			return true, nil
		}
		rec, err := i.record()
		if err != nil {
			return false, err
		}
		p, _ := placeOf(i.key, rec.create)
		p.name = own
		all = append(all, p)
		return true, nil
	})
	if err != nil {
		return nil, err
	}
	slices.SortFunc(all, contender.compare)
	if s.queues.missed != nil {
		s.queues.missed(name, all)
	}
	return all, nil
}

// answer reads the queue that readers have missed last, if it is still missed.
func (q *queues) answer(src *source) error {
	name := q.asked.Swap(nil)
	if name == nil {
		return nil
	}
	_, err := src.first([]byte(*name), 1)
	return err
}
