package mvcc

import (
	"encoding/binary"
	"slices"

	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/mvcc/internal/retained"
)

// retention writes the rules and their versions. It goes on from
//
//	number of the rule 4 | [retained.Place]
//
// and writes a rule itself unless it has a place in it.
func (w *backupWriter) retention(p *Published) (next []byte, err error) {
	rules, err := retained.ReadRules(w.src.view)
	if err != nil {
		return nil, err
	}
	all, reader := slices.Collect(rules.All()), p.retainedReader(w.src, rules)
	n, place := uint32(0), []byte(nil)
	if len(w.q.from) >= 4 {
		n, place = binary.BigEndian.Uint32(w.q.from), w.q.from[4:]
	}
	for ; int64(n) < int64(len(all)); n, place = n+1, nil {
		next = binary.BigEndian.AppendUint32(nil, n)
		if len(place) == 0 {
			if len(w.buf) >= w.max {
				return next, nil
			}
			if err := w.rule(all[n]); err != nil {
				return nil, err
			}
		}
		stop, err := reader.Save(all[n], retained.PlaceOf(place), func(item retained.Saved) (bool, error) {
			if len(w.buf) >= w.max {
				return false, nil
			}
			v, err := backupVersion(reader, item)
			if err != nil {
				return false, err
			}
			v.Rule = int64(n)
			return true, w.add(&kvpb.BackupPage{Versions: []*kvpb.BackupVersion{v}})
		})
		if err != nil {
			return nil, err
		} else if stop != nil {
			return stop.Append(next), nil
		}
	}
	return nil, nil
}

func backupMoment(m retained.Moment) *kvpb.BackupMoment {
	if m == (retained.Moment{}) {
		return nil
	}
	return &kvpb.BackupMoment{Revision: m.Revision, TimeNanos: m.Time}
}

func momentOf(m *kvpb.BackupMoment) retained.Moment {
	return retained.Moment{Revision: m.GetRevision(), Time: m.GetTimeNanos()}
}

func backupRule(r *retained.Rule) *kvpb.BackupRule {
	return &kvpb.BackupRule{
		Prefix: []byte(r.Prefix), Bucket: r.Bucket, Versions: r.Policy.Versions,
		ReplacedForMillis: r.ReplacedForMillis, MaxAgeMillis: r.MaxAgeMillis, DeletedForMillis: r.DeletedForMillis, ExpiredForMillis: r.ExpiredForMillis,
		Since: backupMoment(r.Since), Forgotten: backupMoment(r.Forgotten), LastRevision: r.Last,
	}
}

func loadedRule(r *kvpb.BackupRule) retained.Rule {
	return retained.Rule{
		Prefix: string(r.Prefix), Bucket: r.Bucket, Since: momentOf(r.Since), Forgotten: momentOf(r.Forgotten), Last: r.LastRevision,
		Policy: retained.Policy{
			Versions: r.Versions, ReplacedForMillis: r.ReplacedForMillis, MaxAgeMillis: r.MaxAgeMillis,
			DeletedForMillis: r.DeletedForMillis, ExpiredForMillis: r.ExpiredForMillis,
		},
	}
}

func backupVersion(reader *retained.Reader, item retained.Saved) (saved *kvpb.BackupVersion, err error) {
	v := item.Row
	if v == nil {
		return &kvpb.BackupVersion{Key: item.Key, RemovedDelete: backupMoment(item.Gone), RemovedCreation: backupMoment(item.Created)}, nil
	}
	e := eventOf(v)
	e.Kv.Key, e.Kv.CreateRevision, e.Kv.TtlMillis = nil, v.Create, v.TTL
	e.Kv.Value, err = reader.Value(v)
	return &kvpb.BackupVersion{Key: item.Key, Event: e, ReplacedNanos: v.Replaced}, err
}

func loadedVersion(saved *kvpb.BackupVersion) retained.Saved {
	item := retained.Saved{Key: saved.Key, Gone: momentOf(saved.RemovedDelete), Created: momentOf(saved.RemovedCreation)}
	if e, kv := saved.Event, saved.Event.GetKv(); e != nil {
		item.Row = &retained.Version{
			Key: saved.Key, Mod: kv.ModRevision, Sub: e.Sub, Create: kv.CreateRevision, Version: kv.Version, Lease: kv.Lease, TTL: kv.TtlMillis,
			Size: int64(len(kv.Value)), Value: kv.Value, Time: kv.TimeNanos, Author: kv.Author, Note: kv.Note, Replaced: saved.ReplacedNanos,
			Deleted: e.Type == kvpb.Event_DELETE, Expired: e.Expired, Purged: e.Purged,
		}
	}
	return item
}

// retention loads the rules and versions of a page.
func (l *Loader) retention(p *kvpb.BackupPage) error {
	if len(p.Rules)+len(p.Versions) == 0 {
		return nil
	}
	if err := l.st.end(); err != nil { // keys are read from here on
		return err
	}
	return l.entry(l.m.meta.index+1, 0, func(b *batch) error {
		if err := l.retained(p, b.meta.revision, b.fingerprint); err != nil {
			return err
		}
		for _, r := range p.Rules {
			if err := b.loadRule(r); err != nil {
				return err
			}
		}
		for _, v := range p.Versions {
			saved := l.rules[v.Rule]
			if err := b.retainer().Load(b.rules.Find(string(saved.Prefix), saved.Bucket), loadedVersion(v)); err != nil {
				return err
			}
		}
		return b.commit()
	})
}

// fingerprint returns that of a key's record, or absentKey.
func (b *batch) fingerprint(key []byte) (uint64, error) {
	rec, found, err := b.src.head(key)
	if err != nil || !found {
		return absentKey, err
	}
	return fingerprint(rec.create, rec.version), nil
}
