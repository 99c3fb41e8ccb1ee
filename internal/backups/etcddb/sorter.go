package etcddb

import (
	"bufio"
	"bytes"
	"container/heap"
	"encoding/binary"
	"errors"
	"io"
	"os"
	"slices"
)

const (
	sortBytes = 16 << 20 // the size of the records that are kept in memory before they are written to the file
	itemBytes = 12       // the size of an item
	runBuffer = 64 << 10 // the buffer size for reading one sorted run from the file
)

// sorter is an external merge sort of records by key, limited only by disk space. Among records with equal keys, it keeps the one
// that was added first.
type sorter struct {
	dir   string
	limit int
	buf   []byte
	items []item
	file  *os.File // holds the sorted runs; nil while all records are in memory
	ends  []int64  // the offset at which each run ends
}

// item is a record in the buffer.
type item struct{ key, value, end uint32 }

func newSorter(dir string) *sorter { return &sorter{dir: dir, limit: sortBytes} }

func (s *sorter) close() {
	if s.file != nil {
		_ = s.file.Close() // the file is temporary, so an error does not matter
	}
}

func (s *sorter) add(key, value []byte) error {
	if len(s.buf)+len(s.items)*itemBytes+len(key)+len(value) > s.limit && len(s.items) > 0 {
		if err := s.spill(); err != nil {
			return err
		}
	}
	if n := len(key) + len(value); cap(s.buf)-len(s.buf) < n { // append would grow it in small steps, and copy it many times
		s.buf = slices.Grow(s.buf, max(n, min(len(s.buf), s.limit-len(s.buf))))
	}
	i := item{key: uint32(len(s.buf))}
	s.buf = append(s.buf, key...)
	i.value = uint32(len(s.buf))
	s.buf = append(s.buf, value...)
	i.end = uint32(len(s.buf))
	s.items = append(s.items, i)
	return nil
}

// sorted sorts the records in the buffer, and calls fn for the first record of each key.
func (s *sorter) sorted(fn func(key, value []byte) error) error {
	key := func(i item) []byte { return s.buf[i.key:i.value] }
	slices.SortFunc(s.items, func(a, b item) int {
		if c := bytes.Compare(key(a), key(b)); c != 0 {
			return c
		}
		return int(a.key) - int(b.key)
	})
	for n, i := range s.items {
		if n > 0 && bytes.Equal(key(s.items[n-1]), key(i)) {
			continue
		}
		if err := fn(key(i), s.buf[i.value:i.end]); err != nil {
			return err
		}
	}
	return nil
}

// spill sorts the records in the buffer, and appends them to the temporary file as one sorted run.
func (s *sorter) spill() (err error) {
	if s.file == nil {
		if s.file, err = os.CreateTemp(s.dir, ".kvorum-sort-*"); err != nil {
			return err
		}
		// Unlink the file now, so that it disappears even if the process is killed. On a system that cannot remove an open file,
		// it stays behind.
		_ = os.Remove(s.file.Name())
	}
	w := bufio.NewWriterSize(s.file, 1<<20)
	end := int64(0)
	if len(s.ends) > 0 {
		end = s.ends[len(s.ends)-1]
	}
	var head [8]byte
	err = s.sorted(func(key, value []byte) error {
		binary.BigEndian.PutUint32(head[:], uint32(len(key)))
		binary.BigEndian.PutUint32(head[4:], uint32(len(value)))
		end += int64(len(head) + len(key) + len(value))
		_, err1 := w.Write(head[:])
		_, err2 := w.Write(key)
		_, err3 := w.Write(value)
		return errors.Join(err1, err2, err3)
	})
	s.buf, s.items, s.ends = s.buf[:0], s.items[:0], append(s.ends, end)
	return errors.Join(err, w.Flush())
}

// each calls fn for every record in key order. The sorter cannot be used afterwards. The key and value are valid only during the
// call of fn.
func (s *sorter) each(fn func(key, value []byte) error) error {
	if s.file == nil {
		return s.sorted(fn)
	}
	if err := s.spill(); err != nil {
		return err
	}
	s.buf, s.items = nil, nil
	var m merge
	begin := int64(0)
	for n, end := range s.ends {
		r := &run{number: n, r: bufio.NewReaderSize(io.NewSectionReader(s.file, begin, end-begin), runBuffer)}
		if err := r.next(); err != nil {
			return err
		}
		m, begin = append(m, r), end
	}
	heap.Init(&m)
	var last []byte
	for first := true; len(m) > 0; first = false {
		if r := m[0]; first || !bytes.Equal(r.key, last) {
			if err := fn(r.key, r.value); err != nil {
				return err
			}
			last = append(last[:0], r.key...)
		}
		switch err := m[0].next(); {
		case errors.Is(err, io.EOF):
			heap.Pop(&m)
		case err != nil:
			return err
		default:
			heap.Fix(&m, 0)
		}
	}
	return nil
}

// run reads one sorted run from the file. key and value are its current record.
type run struct {
	number     int
	r          *bufio.Reader
	buf        []byte
	key, value []byte
}

// next reads the next record. It returns io.EOF only at the end of the run.
func (r *run) next() error {
	var head [8]byte
	if _, err := io.ReadFull(r.r, head[:]); err != nil {
		return err
	}
	key, value := int(binary.BigEndian.Uint32(head[:])), int(binary.BigEndian.Uint32(head[4:]))
	r.buf = slices.Grow(r.buf[:0], key+value)[:key+value]
	r.key, r.value = r.buf[:key], r.buf[key:]
	if _, err := io.ReadFull(r.r, r.buf); err != nil {
		return io.ErrUnexpectedEOF
	}
	return nil
}

// merge is a heap of runs, ordered by their current keys. For equal keys, the earlier run comes first.
type merge []*run

func (m merge) Len() int { return len(m) }
func (m merge) Less(i, j int) bool {
	if c := bytes.Compare(m[i].key, m[j].key); c != 0 {
		return c < 0
	}
	return m[i].number < m[j].number
}
func (m merge) Swap(i, j int) { m[i], m[j] = m[j], m[i] }
func (m *merge) Push(any)     {} // runs are never added to the heap
func (m *merge) Pop() any {
	last := len(*m) - 1
	*m = (*m)[:last]
	return nil
}
