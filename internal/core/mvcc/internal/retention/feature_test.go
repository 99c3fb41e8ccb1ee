package retention

import (
	"cmp"
	"fmt"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/feature/featuretest"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

type noOwner struct{}

func (noOwner) Save(store.View, *kvpb.BackupRule) error { return nil }
func (noOwner) Verify(*kvpb.BackupRule) error           { return nil }

// smallPage is full with one item.
type smallPage struct{ *kvpb.BackupPage }

func (p smallPage) Full() bool                     { return proto.Size(p.BackupPage) > 0 }
func (p smallPage) Add(add *kvpb.BackupPage) error { proto.Merge(p.BackupPage, add); return nil }

func open(t *testing.T) (*featuretest.Store, *Applier) {
	s := featuretest.New(t)
	a, err := Open(s.View(), s, &WriteLimits{StepRows: 2, CopyBytes: 1 << 20, ScanRows: 100})
	s.Must(err)
	s.Observers = append(s.Observers, a)
	return s, a
}

// withVersions has a rule for three versions, and has put the values 1 to 4 into three keys.
func withVersions(t *testing.T) (*featuretest.Store, *Applier) {
	s, a := open(t)
	s.Apply(a, `retain {prefix: "/" versions: 3}`)
	for n := range 12 {
		s.Run(func() error { s.Set(fmt.Append(nil, "/", n%3), fmt.Append(nil, 1+n/3)); return nil })
	}
	return s, a
}

func values(s *featuretest.Store, a *Applier, key string) (all string) {
	versions, err := ReaderOf(s, a.Rules()).Key(a.Rules().Find("/", false), []byte(key))
	s.Must(err)
	for _, v := range versions {
		all = string(v.Value) + all
	}
	return all
}

func TestBackupInSmallPages(t *testing.T) {
	from, _ := withVersions(t)
	to, loaded := open(t)
	to.Keys, to.Current.Revision = from.Keys, from.Current.Revision
	part := Feature(noOwner{}).Backup
	v := part.NewVerifier()
	keys := func(key []byte, _, version int64) (bool, error) { return to.Keys[string(key)].Version == version, nil }
	for cursor, pages := []byte(nil), 0; pages == 0 || cursor != nil; pages++ {
		page := smallPage{&kvpb.BackupPage{}}
		var err error
		cursor, err = part.Save(from, page, cursor)
		to.Must(cmp.Or(err, v.Verify(page.BackupPage, to.Current.Revision, keys)))
		to.Run(func() error { return loaded.Load(page.BackupPage) })
		if n := len(page.Versions); n > 0 && string(page.Versions[0].Event.GetKv().GetValue()) == "2" && v.Complete() == nil {
			t.Error("the backup may end before the successor of a version")
		}
	}
	if got := values(to, loaded, "/2"); got != "234" || v.Complete() != nil {
		t.Errorf("versions %q, want 234; %v", got, v.Complete())
	}
}

func TestReplayFinishesAPurge(t *testing.T) {
	s, a := withVersions(t)
	c := &command.Command{Op: &command.Command_Purge{Purge: &kvpb.PurgeRequest{Key: []byte("/"), RangeEnd: []byte("/2")}}}
	steps := 0
	for more := true; more; steps++ {
		s.Run(func() (err error) { more, err = a.Replay(c, nil); return err })
	}
	if got := values(s, a, "/0") + values(s, a, "/1") + values(s, a, "/2"); got != "44234" || steps < 2 {
		t.Errorf("versions %q after %d steps", got, steps)
	}
}
