package backups

import "time"

// Range describes one base (a full backup) and the later revisions that can be restored from the changes saved after it.
type Range struct {
	// The revisions and times of the first and the last moment that can be restored. They are zero if nothing can be restored.
	Revision     int64     `json:"revision,string"`
	Time         time.Time `json:"time,omitzero"`
	LastRevision int64     `json:"last_revision,string"`
	LastTime     time.Time `json:"last_time,omitzero"`

	Bytes int64 `json:"bytes,string"`
	// Encrypted says that a restore needs a private key.
	Encrypted bool `json:"encrypted,omitempty"`
	// Gap is the range of revisions between the previous Range and this one, if there are any.
	Gap *Gap `json:"gap_before,omitempty"`
	// Damage says why moments after LastRevision cannot be restored, although they were written.
	Damage string `json:"damage,omitempty"`
	// Unreadable says why an object cannot be read now, although it exists. It may be archived.
	Unreadable string `json:"unreadable,omitempty"`
}

// Gap is a range of revisions that cannot be restored.
type Gap struct {
	Revision     int64 `json:"revision,string"`
	LastRevision int64 `json:"last_revision,string"`
}

// List returns the ranges that can be restored, the oldest first. For a backup in segments, it reads only some headers, which
// needs no private key. Other backups are read completely.
func (s *Source) List() (all []Range, err error) {
	if s.catalog != nil {
		if err := s.catalog.ScanAll(s.ctx); err != nil {
			return nil, err
		}
		for _, chain := range s.catalog.Chains {
			from, to := chain.Range()
			r := Range{Revision: from.Revision, Time: from.Time, LastRevision: to.Revision, LastTime: to.Time, Bytes: chain.Bytes, Encrypted: chain.Encrypted()}
			if chain.Unreadable() {
				r.Unreadable = chain.Damage.Error()
			} else if chain.Damage != nil {
				r.Damage = chain.Damage.Error()
			}
			all = append(all, r)
		}
	} else {
		summaries, err := s.Verify(nil)
		if err != nil {
			return nil, err
		}
		for _, b := range summaries {
			all = append(all, Range{Revision: b.Revision, Time: b.Time, LastRevision: b.LastRevision, LastTime: b.LastTime, Bytes: b.Bytes, Encrypted: s.encrypted})
		}
	}
	var reached int64
	for i, r := range all {
		if reached != 0 && r.Revision > reached+1 {
			all[i].Gap = &Gap{reached + 1, r.Revision - 1}
		}
		reached = max(reached, r.LastRevision)
		if r.Unreadable != "" {
			reached = 0 // its end is unknown
		}
	}
	return all, nil
}
