package lsm

import (
	"encoding/binary"
	"math"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/y"

	"github.com/kvorum/kvorum/internal/badgerstore/internal/sstable"
)

// splitter divides the output of a merge into tables of at most twice the base table size, plus
// one value.
//
// All versions of a key stay in one table, unless they fill a table by themselves. In that case they get a "run": consecutive
// tables that contain no other key. A run is safe for any compactor, including those of earlier releases, because a key range
// overlaps either the whole run or none of it, and the table with the oldest versions moves down first.
//
// If a run shared a table with other keys, a merge of those keys could drop a tombstone from the shared table, and leave the
// versions that the tombstone hides in the run's next table.
type splitter struct {
	opts   badger.Options
	job    *mergeJob
	out    *sstable.Writer
	table  *sstable.Builder
	failed bool // out could not write a table

	key      []byte          // the current key, followed by a timestamp
	versions []y.ValueStruct // the versions of key that are not in a table yet; their values point into the job's tables
	bytes    int64           // the size of versions
	split    bool            // the versions of key are spread over tables of their own
}

// versionOverhead is the memory that a buffered version takes besides its key and value.
const versionOverhead = 48

func newSplitter(opts badger.Options, job *mergeJob, out *sstable.Writer) *splitter {
	return &splitter{opts: opts, job: job, out: out, table: sstable.NewBuilder(opts, opts.BaseTableSize)}
}

// add appends a version to the output. Versions must come in Badger's order.
func (s *splitter) add(key []byte, value y.ValueStruct) {
	if !y.SameKey(key, s.key) {
		s.drain()
		if s.split || s.table.Full() || s.job.overlapsTooMany(key) {
			s.cut()
			s.job.advance(key)
		}
		s.key, s.split = append(s.key[:0], key...), false
	}
	if s.bytes >= s.opts.BaseTableSize {
		s.split = true
		s.cut()
		s.drain()
		s.cut()
	}
	value.Version = y.ParseTs(key)
	s.versions = append(s.versions, value)
	s.bytes += int64(versionOverhead + len(key) + len(value.Value))
}

// drain moves the buffered versions to the current table.
func (s *splitter) drain() {
	for _, v := range s.versions {
		binary.BigEndian.PutUint64(s.key[len(s.key)-8:], math.MaxUint64-v.Version) // as y.KeyWithTs
		s.table.Add(s.key, v)
	}
	s.versions, s.bytes = s.versions[:0], 0
}

// cut ends the current table, unless it is empty.
func (s *splitter) cut() {
	if !s.table.Empty() {
		s.failed = !s.out.Add(s.table)
		s.table = sstable.NewBuilder(s.opts, s.opts.BaseTableSize)
	}
}

// finish passes the last table to the writer s.out.
func (s *splitter) finish() {
	if !s.failed {
		s.drain()
		s.out.Add(s.table)
	}
}
