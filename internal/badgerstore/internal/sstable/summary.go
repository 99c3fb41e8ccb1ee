package sstable

import (
	"sort"

	"github.com/dgraph-io/badger/v4/fb"
	"github.com/dgraph-io/badger/v4/table"
	"github.com/dgraph-io/badger/v4/y"
)

// A summary has all entries of a table, but only the first bytes (the "head") of each value, so that a scan of keys need not load
// the values. The summary is a table itself, stored between the last block and the index:
//
//	blocks, [summary, checksum, checksum length(4)], index, ...
//
// Badger finds blocks through the index, so every release can read a table with a summary.
const (
	// HeadOnly is the y.ValueStruct.UserMeta of a summary's entries.
	HeadOnly = 1
	// A table gets a summary only if the table's blocks are at least summaryRatio times as large as the summary.
	summaryRatio = 8
	// summaryEntryBytes is roughly the smallest size of an entry in a summary.
	summaryEntryBytes = 64
)

// HeadFunc returns the part of a value that a summary keeps. The key has no timestamp. If the HeadFunc is nil, a table gets no
// summary.
type HeadFunc func(key, value []byte) []byte

type summaryBuilder struct {
	Builder
	head HeadFunc
}

func (s *summaryBuilder) addHead(key []byte, v y.ValueStruct) {
	s.Add(key, y.ValueStruct{Meta: v.Meta, UserMeta: HeadOnly, Value: s.head(y.ParseKey(key), v.Value)})
}

// StartSummary must be called before the first entry is added, with the expected number and size of the entries. The table gets a
// summary only if its values are large.
func (b *Builder) StartSummary(head HeadFunc, entries, bytes int) {
	if head != nil && entries*summaryEntryBytes <= bytes/summaryRatio {
		b.summary = &summaryBuilder{Builder{opts: b.opts, data: make([]byte, 0, 2*entries*summaryEntryBytes)}, head}
	}
}

// AddSummary is an alternative to StartSummary that is called after the last entry. Spill must not have been called.
func (b *Builder) AddSummary(head HeadFunc) {
	b.endBlock()
	b.StartSummary(head, len(b.hashes), b.size())
	if b.summary == nil {
		return
	}
	var key, encoded []byte
	for _, at := range b.blocks {
		block := parseBlock(b.data[at.begin:][:at.length])
		for i := range block.Len() {
			var v y.ValueStruct
			key, encoded = block.Entry(i, key)
			v.Decode(encoded)
			b.summary.addHead(key, v)
		}
	}
}

// endSummary appends the summary, unless it is too large.
func (b *Builder) endSummary() {
	if s := b.summary; s != nil {
		s.end()
		if s.size() <= b.size()/summaryRatio {
			b.data = appendSum(append(b.data, s.data...), s.data)
		}
	}
}

// DataBytes is the size of a table's blocks and index, without its summary.
func DataBytes(t *table.Table) uint64 { return uint64(t.UncompressedSize()) + uint64(t.IndexSize()) }

// blocksEnd returns the offset after the last block.
func blocksEnd(index *fb.TableIndex) int64 {
	var last fb.BlockOffset
	index.Offsets(&last, index.OffsetsLength()-1)
	return int64(last.Offset()) + int64(last.Len())
}

// summaryExtent returns the part of a table's file with the summary and its checksum. It may be empty.
func summaryExtent(t *table.Table) (from, to int64) {
	_, rest := cutLast(t.Data[:t.Size()])
	_, rest = cutLast(rest)
	return blocksEnd(indexOf(t)), int64(len(rest))
}

// summaryOf returns a table's summary after verifying its checksum. If the summary is missing or corrupt, it returns the table
// itself; CheckTables reports the corruption.
func summaryOf(t *table.Table) *table.Table {
	from, to := summaryExtent(t)
	data, err := verifyBlock(t.Data[from:to])
	if err != nil {
		return t
	}
	summary, err := table.OpenInMemoryTable(data, t.ID(), &table.Options{})
	if err != nil {
		return t
	}
	return summary
}

// summaryIterator is a forward table.ConcatIterator that reads summaries where they exist.
type summaryIterator struct {
	tables  []*table.Table
	at      int
	current *table.Iterator // of tables[at]; nil before the first seek and after the last table
}

// NewSummaryIterator iterates over disjoint, sorted tables, which the caller keeps open.
func NewSummaryIterator(tables []*table.Table) y.Iterator { return &summaryIterator{tables: tables} }

// open makes a table the current one, and reports whether it exists.
func (s *summaryIterator) open(at int) bool {
	if s.current == nil || at != s.at {
		_ = s.Close() // only dropping the last reference to a table can fail
		s.at = at
		if at < len(s.tables) {
			s.current = summaryOf(s.tables[at]).NewIterator(table.NOCACHE)
		}
	}
	return s.current != nil
}

func (s *summaryIterator) Rewind() {
	if s.open(0) {
		s.current.Rewind()
	}
}

func (s *summaryIterator) Seek(key []byte) {
	if s.open(sort.Search(len(s.tables), func(i int) bool { return y.CompareKeys(s.tables[i].Biggest(), key) >= 0 })) {
		s.current.Seek(key)
	}
}

func (s *summaryIterator) Next() {
	for s.current.Next(); !s.current.Valid() && s.open(s.at+1); {
		s.current.Rewind()
	}
}

func (s *summaryIterator) Valid() bool { return s.current != nil && s.current.Valid() }

func (s *summaryIterator) Key() []byte { return s.current.Key() }

func (s *summaryIterator) Value() y.ValueStruct { return s.current.Value() }

func (s *summaryIterator) Close() (err error) {
	if s.current != nil {
		err, s.current = s.current.Close(), nil
	}
	return err
}
