package badgerstore

// Writes stall here while level 0 is full, and not in Badger: there they would block the committer,
// which the merge needs, and would wait forever for a merger that has failed.

// memtableSlack is how many more tables level 0 takes from memtables that fill up.
const memtableSlack = 3

// hasRoom reports whether level 0 has fewer tables than its limit plus slack.
func (m *merger) hasRoom(slack int) bool {
	return len(tablesAt(m.db, 0)) < 3*(m.db.Opts().NumLevelZeroTables+1)+slack
}

// awaitRoom returns when hasRoom is true or the merger has exited.
func (m *merger) awaitRoom(slack int) {
	m.progress.L.Lock()
	defer m.progress.L.Unlock()
	for !m.exited && !m.hasRoom(slack) {
		m.look()
		m.progress.Wait()
	}
}

// wakeWriters is called after a merge, and when the merger exits.
func (m *merger) wakeWriters(exited bool) {
	m.progress.L.Lock()
	defer m.progress.L.Unlock()
	m.exited = m.exited || exited
	m.progress.Broadcast()
}
