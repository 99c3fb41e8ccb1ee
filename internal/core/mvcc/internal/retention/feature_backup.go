package retention

import (
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/kvorum/kvorum/internal/core/mvcc/internal/feature"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Owner is the feature that can own retention rules: buckets. A backup stores each bucket inside its rule.
type Owner interface {
	// Save adds the rule's owner, if it has one, to the saved rule.
	Save(store.View, *kvpb.BackupRule) error
	// Verify refuses an owner that does not match its rule.
	Verify(*kvpb.BackupRule) error
}

// backup saves and verifies the retention rules and their versions in a backup.
type backup struct{ owner Owner }

func (backup) In(p *kvpb.BackupPage) bool { return len(rulesOf(p))+len(p.Versions) > 0 }

// rulesOf returns the retention rules of a page. Releases up to 0.10.0 add an invalid rule to a page with quotas, so that those
// without quotas refuse it. That rule is left out.
func rulesOf(p *kvpb.BackupPage) []*kvpb.BackupRule {
	if last := len(p.Rules) - 1; len(p.Quotas) > 0 && last >= 0 && p.Rules[last].Versions == 0 {
		return p.Rules[:last]
	}
	return p.Rules
}

func (b backup) NewVerifier() feature.Verifier { return &verifier{owner: b.owner} }

// Save implements feature.Backup. It writes each retention rule, followed by the rule's versions. If the cursor includes a
// Place, the page continues within that rule's versions:
//
//	number of the rule 4 | [Place]
func (b backup) Save(s feature.State, page feature.Page, from []byte) (next []byte, err error) {
	rules, err := ReadRules(s.View())
	if err != nil {
		return nil, err
	}
	all, reader := slices.Collect(rules.All()), ReaderOf(s, rules)
	n, place := uint32(0), []byte(nil)
	if len(from) >= 4 {
		n, place = binary.BigEndian.Uint32(from), from[4:]
	}
	for ; int64(n) < int64(len(all)); n, place = n+1, nil {
		next = binary.BigEndian.AppendUint32(nil, n)
		if len(place) == 0 {
			if page.Full() {
				return next, nil
			}
			saved := backupRule(all[n])
			if err := cmp.Or(b.owner.Save(s.View(), saved), page.Add(&kvpb.BackupPage{Rules: []*kvpb.BackupRule{saved}})); err != nil {
				return nil, err
			}
		}
		stop, err := reader.Save(all[n], placeOf(place), func(item Saved) (bool, error) {
			if page.Full() {
				return false, nil
			}
			v, err := backupVersion(reader, item)
			if err != nil {
				return false, err
			}
			v.Rule = int64(n)
			return true, page.Add(&kvpb.BackupPage{Versions: []*kvpb.BackupVersion{v}})
		})
		if err != nil {
			return nil, err
		} else if stop != nil {
			return stop.Append(next), nil
		}
	}
	return nil, nil
}

// Load is the inverse of Save.
func (a *Applier) Load(p *kvpb.BackupPage) error {
	for _, r := range rulesOf(p) {
		a.loaded = append(a.loaded, r)
		err := a.Writer().LoadRule(LoadedRule(r))
		if err == nil && r.Owner != nil {
			err = a.LoadOwner(r.Owner)
		}
		if err != nil {
			return err
		}
	}
	for _, v := range p.Versions {
		saved := a.loaded[v.Rule]
		if err := a.Writer().Load(a.rules.Find(string(saved.Prefix), saved.Bucket), loadedVersion(v)); err != nil {
			return err
		}
	}
	return nil
}

func backupMoment(m Moment) *kvpb.BackupMoment {
	if m == (Moment{}) {
		return nil
	}
	return &kvpb.BackupMoment{Revision: m.Revision, TimeNanos: m.Time}
}

func momentOf(m *kvpb.BackupMoment) Moment {
	return Moment{Revision: m.GetRevision(), Time: m.GetTimeNanos()}
}

func backupRule(r *Rule) *kvpb.BackupRule {
	return &kvpb.BackupRule{
		Prefix: []byte(r.Prefix), Bucket: r.Bucket, Versions: r.Policy.Versions,
		ReplacedForMillis: r.ReplacedForMillis, MaxAgeMillis: r.MaxAgeMillis, DeletedForMillis: r.DeletedForMillis, ExpiredForMillis: r.ExpiredForMillis,
		Since: backupMoment(r.Since), Forgotten: backupMoment(r.Forgotten), LastRevision: r.Last,
	}
}

// LoadedRule converts the rule of a backup.
func LoadedRule(r *kvpb.BackupRule) Rule {
	return Rule{
		Prefix: string(r.Prefix), Bucket: r.Bucket, Since: momentOf(r.Since), Forgotten: momentOf(r.Forgotten), Last: r.LastRevision,
		Purging: len(r.Owner.GetPurgingFrom()) > 0,
		Policy: Policy{
			Versions: r.Versions, ReplacedForMillis: r.ReplacedForMillis, MaxAgeMillis: r.MaxAgeMillis,
			DeletedForMillis: r.DeletedForMillis, ExpiredForMillis: r.ExpiredForMillis,
		},
	}
}

func backupVersion(reader *Reader, item Saved) (saved *kvpb.BackupVersion, err error) {
	v := item.Row
	if v == nil {
		return &kvpb.BackupVersion{Key: item.Key, RemovedDelete: backupMoment(item.Gone), RemovedCreation: backupMoment(item.Created)}, nil
	}
	e := eventOf(v)
	e.Kv.Key, e.Kv.CreateRevision, e.Kv.TtlMillis, e.Kv.BucketOwned = nil, v.Create, v.TTL, v.Owned
	e.Kv.Value, err = reader.Value(v)
	return &kvpb.BackupVersion{Key: item.Key, Event: e, ReplacedNanos: v.Replaced}, err
}

func loadedVersion(saved *kvpb.BackupVersion) Saved {
	item := Saved{Key: saved.Key, Gone: momentOf(saved.RemovedDelete), Created: momentOf(saved.RemovedCreation)}
	if e, kv := saved.Event, saved.Event.GetKv(); e != nil {
		item.Row = &Version{
			Key: saved.Key, Mod: kv.ModRevision, Sub: e.Sub, Create: kv.CreateRevision, Version: kv.Version, Lease: kv.Lease, TTL: kv.TtlMillis,
			Size: int64(len(kv.Value)), Value: kv.Value, Time: kv.TimeNanos, Author: kv.Author, Note: kv.Note, Replaced: saved.ReplacedNanos,
			Deleted: e.Type == kvpb.Event_DELETE, Expired: e.Expired, Purged: e.Purged, Owned: kv.BucketOwned,
		}
	}
	return item
}
