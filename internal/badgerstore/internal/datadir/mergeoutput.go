package datadir

import "sync/atomic"

// MergeOutput counts the disk space that one running merge of tables takes in addition to its input. That is part of the space
// that Space.Available and Space.Left set aside for merges, so they must not subtract it a second time.
type MergeOutput struct {
	space *Space
	bytes atomic.Int64
}

// NewMergeOutput starts the count of a merge. The merge must call End.
func (s *Space) NewMergeOutput() *MergeOutput { return &MergeOutput{space: s} }

// Add counts a table that the merge has written. It is safe for concurrent use.
func (m *MergeOutput) Add(bytes int64) {
	m.bytes.Add(bytes)
	m.space.mergeOutput.Add(bytes)
}

// Remove is called before the merge deletes an input table, after it has written its last table.
func (m *MergeOutput) Remove(bytes int64) { m.Add(-min(bytes, m.bytes.Load())) }

// End counts whatever the merge has left on the disk as used.
func (m *MergeOutput) End() { m.Remove(m.bytes.Load()) }
