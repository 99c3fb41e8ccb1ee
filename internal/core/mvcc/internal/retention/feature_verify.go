package retention

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"math"

	"github.com/kvorum/kvorum/internal/core/mvcc/internal/feature"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// verifier checks the rules and retained versions of a backup.
type verifier struct {
	owner   Owner
	rules   []*kvpb.BackupRule
	version *kvpb.BackupVersion // the version that was checked last
	// unfinished means that the version checked last is a put, and that the version which replaced it is not the key's current
	// value. That next version must still follow in the backup.
	unfinished bool
}

func (o *verifier) Verify(p *kvpb.BackupPage, revision int64, keys feature.Keys) error {
	for _, r := range rulesOf(p) {
		if err := o.rule(r, revision); err != nil {
			return fmt.Errorf("the retention rule %q of the backup: %w", r.Prefix, err)
		}
	}
	for _, v := range p.Versions {
		if err := errors.Join(o.follows(v), checkLoadedVersion(v, revision)); err != nil {
			return fmt.Errorf("a retained version of the key %q of the backup: %w", v.Key, err)
		}
		o.version, o.unfinished = v, false
		if v.Event != nil && v.Event.Type == kvpb.Event_PUT {
			live, err := keys(v.Key, v.Event.Kv.CreateRevision, v.Event.Kv.Version+1)
			if err != nil {
				return err
			}
			o.unfinished = !live
		}
	}
	return nil
}

func (o *verifier) rule(r *kvpb.BackupRule, revision int64) error {
	if e := checkRetain(&kvpb.RetainRequest{Prefix: r.Prefix, Versions: r.Versions, ForMillis: r.ReplacedForMillis}); e != nil {
		return e
	}
	if r.Versions == 0 || min(r.MaxAgeMillis, r.DeletedForMillis, r.ExpiredForMillis, r.LastRevision) < 0 || r.LastRevision > revision ||
		r.Since.GetRevision() < 1 || !validMoment(r.Since, revision) || !validMoment(r.Forgotten, revision) {
		return errors.New("its limits or revisions are not valid")
	}
	if n := len(o.rules); n > 0 {
		last := o.rules[n-1]
		if order := bytes.Compare(last.Prefix, r.Prefix); order > 0 || (order == 0 && (last.Bucket || !r.Bucket)) {
			return errors.New("it is out of order")
		}
	}
	o.rules = append(o.rules, r)
	return o.owner.Verify(r)
}

func validMoment(m *kvpb.BackupMoment, revision int64) bool {
	return m.GetRevision() >= 0 && m.GetRevision() <= revision && m.GetTimeNanos() >= 0
}

// follows checks that a version is in order, and leaves no gap in its key's history.
func (o *verifier) follows(v *kvpb.BackupVersion) error {
	if v.Rule < 0 || v.Rule >= int64(len(o.rules)) || !bytes.HasPrefix(v.Key, o.rules[v.Rule].Prefix) {
		return errors.New("it has no rule")
	}
	if o.version == nil {
		return nil
	}
	order := cmp.Or(cmp.Compare(o.version.Rule, v.Rule), bytes.Compare(o.version.Key, v.Key))
	if order < 0 {
		return o.Complete()
	}
	prev, kv := o.version.Event.GetKv(), v.Event.GetKv()
	// One transaction can put and delete a key, in either order.
	rewritten := prev != nil && kv != nil && kv.ModRevision == prev.ModRevision &&
		v.Event.Sub > o.version.Event.Sub && v.Event.Type != o.version.Event.Type
	if order > 0 || (kv.GetModRevision() <= prev.GetModRevision() && !rewritten) {
		return errors.New("it is out of order")
	}
	want := prev.GetVersion() + 1 // a delete has version 0
	if prev != nil && v.Event.Type == kvpb.Event_PUT && (kv.Version != want || (want > 1 && kv.CreateRevision != prev.CreateRevision)) {
		return errors.New("the version before it is missing")
	}
	return nil
}

// Complete checks that the versions of the last key lead up to its current value or its deletion.
func (o *verifier) Complete() error {
	if o.unfinished {
		return fmt.Errorf("the backup is missing the change that replaced revision %d of the key %q", o.version.Event.Kv.ModRevision, o.version.Key)
	}
	return nil
}

func checkLoadedVersion(v *kvpb.BackupVersion, revision int64) error {
	if e := feature.CheckKeys(v.Key, nil); e != nil {
		return e
	}
	e, kv := v.Event, v.Event.GetKv()
	valid := validMoment(v.RemovedDelete, revision) && validMoment(v.RemovedCreation, revision)
	if e != nil {
		valid = valid && kv != nil && kv.ModRevision >= 1 && kv.ModRevision <= revision && kv.CreateRevision <= kv.ModRevision &&
			min(kv.CreateRevision, kv.TtlMillis, kv.TimeNanos, v.ReplacedNanos, e.Sub) >= 0 && e.Sub < math.MaxInt32 &&
			len(kv.Value) <= api.RequestBytesCeiling && len(kv.Author) <= api.MaxUserNameBytes && api.CheckNote(kv.Note) == nil &&
			((e.Type == kvpb.Event_PUT && kv.Version >= 1 && kv.CreateRevision >= 1) || (e.Type == kvpb.Event_DELETE && kv.Version == 0 && len(kv.Value) == 0))
	}
	if !valid {
		return fmt.Errorf("it is invalid for a store at revision %d", revision)
	}
	return nil
}
