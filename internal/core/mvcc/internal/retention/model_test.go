package retention

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/keyspace"
)

// modelRule is a rule without rows, steps or queues: it has each list as a slice, the live record included.
type modelRule struct {
	prefix string
	bucket bool
	policy Policy // without versions, the rule does not exist
	lists  map[string][]Version
}

func (m *modelRule) record(v Version, purge bool) {
	key := string(v.Key)
	if m.policy.Versions == 0 || !strings.HasPrefix(key, m.prefix) {
		return
	}
	list := m.lists[key]
	if m.bucket && purge {
		list = nil
	}
	if len(list) > 0 && !list[len(list)-1].Deleted {
		list[len(list)-1].Replaced = v.Time
	}
	if v.Deleted {
		v.Replaced = v.Time
	}
	list = append(list, v)
	m.lists[key] = list[max(0, len(list)-int(m.policy.Versions)):]
}

// trim removes what the policy does not keep at a time.
func (m *modelRule) trim(now int64) {
	over := func(since, millis int64) bool { return millis > 0 && since+millis*1e6 <= now }
	p := m.policy
	for key, list := range m.lists {
		for len(list) > 1 && (len(list) > int(p.Versions) || over(list[0].Replaced, p.ReplacedForMillis) || over(list[0].Time, p.MaxAgeMillis)) {
			list = list[1:]
		}
		m.lists[key] = list
		newest := list[len(list)-1]
		if p.Versions == 0 || newest.Deleted && over(newest.Time, p.DeletedForMillis) {
			delete(m.lists, key)
		}
	}
}

// drop keeps the newest versions of a range.
func (m *modelRule) drop(keys keyspace.Range, d Drop) {
	for key, list := range m.lists {
		keep := int(d.Keep)
		if !d.Markers || !list[len(list)-1].Deleted {
			keep = max(keep, 1)
		}
		for keys.Contains([]byte(key)) && len(list) > keep && (d.Before == 0 || list[0].Mod < d.Before) {
			list = list[1:]
		}
		m.lists[key] = list
		if len(list) == 0 {
			delete(m.lists, key)
		}
	}
}

// modelRun gives the same random commands to a world and to the model.
type modelRun struct {
	*world
	*rand.Rand
	model      []*modelRule
	exactReads *int
}

func (r *modelRun) oneOf(values ...int64) int64 { return values[r.IntN(len(values))] }

func (r *modelRun) key() string { return fmt.Sprintf("/%c/%d", 'a'+r.IntN(2), r.IntN(12)) }

func (r *modelRun) keyRange() (key, end []byte) {
	a, b := r.key(), r.key()
	return []byte(min(a, b)), []byte(max(a, b) + "~")
}

func (r *modelRun) record(w *Writer, v *Version, purge bool) {
	r.must(w.Record(v, Marking{Purge: purge}))
	for _, m := range r.model {
		m.record(*v, purge)
	}
}

// write puts or deletes one key, and checks that Growth has predicted the bytes.
func (r *modelRun) write(w *Writer) {
	key, step := r.key(), UsageStep{Replaced: -1}
	old := r.liveAt(key, r.ts)
	if old != nil {
		step = UsageStep{Replaced: old.Size, Deleted: r.IntN(4) == 0}
	}
	var value []byte
	if !step.Deleted {
		value = bytes.Repeat([]byte{byte(r.revision)}, int(r.oneOf(1, 5, 5, smallBytes+1, InlineBytes+1)))
	}
	growth, err := w.Growth([]byte(key), step)
	r.must(err)
	before, purge := r.accounted, step.Deleted && r.IntN(4) == 0
	r.revision++
	r.record(w, r.change(key, value, 0), purge)
	if !purge && r.accounted-before != growth {
		r.t.Fatalf("revision %d has added %d bytes, but Growth was %d", r.revision, r.accounted-before, growth)
	}
}

// deleteInParts deletes a range as a large delete does.
func (r *modelRun) deleteInParts(w *Writer) {
	keys := keyspace.Of(r.keyRange())
	r.revision++
	for sub, key := range r.liveKeys(keys) {
		if sub > 0 && sub%2 == 0 {
			r.muts = w.EndPart(r.muts, func() keyspace.Range { return keyspace.Range{Lower: []byte(key), Upper: keys.Upper} })
			if r.IntN(3) == 0 {
				r.flush()
				w.Spilled(r.open(r.ts))
			}
		}
		r.record(w, r.change(key, nil, sub), false)
	}
}

func (r *modelRun) setRule(m *modelRule, p Policy) {
	r.command(func(w *Writer) { r.must(w.SetRule(m.prefix, m.bucket, p, r.revision)) })
	if m.policy.Versions == 0 {
		m.lists = map[string][]Version{}
		for _, key := range r.liveKeys(keyspace.Prefix([]byte(m.prefix))) {
			m.lists[key] = []Version{*r.liveAt(key, r.ts)}
		}
	}
	m.policy = p
}

func (r *modelRun) drop() {
	key, end := r.keyRange()
	d := Drop{Keep: r.oneOf(0, 1, 2), Before: r.oneOf(0, max(1, r.revision-10)), Markers: r.IntN(2) == 0, WholeKeys: r.IntN(2) == 0}
	for _, m := range r.model {
		m.drop(keyspace.Of(key, end), d)
	}
	for key != nil {
		r.command(func(w *Writer) {
			var err error
			_, key, err = w.Drop(nil, key, end, d)
			r.must(err)
		})
		r.endEntry()
	}
}

// round runs some writes, with single sweeps between them, and then one event after which all work is done.
// Time passes and rules change only then, because the model does at once what sweeps do in steps.
func (r *modelRun) round() {
	for range r.IntN(20) {
		switch r.IntN(12) {
		case 0:
			r.command(r.deleteInParts)
		case 1, 2:
			r.command(func(w *Writer) { r.must(w.Sweep(r.IntN(2) == 0, r.oneOf(0, 0, 300))) })
		case 3, 4:
			r.endEntry()
		default:
			r.command(r.write)
		}
	}
	r.settle()
	switch r.IntN(5) {
	case 0, 1:
		p := Policy{Versions: r.oneOf(0, 1, 2, 3, 9, 9), ReplacedForMillis: r.oneOf(0, 0, 40), MaxAgeMillis: r.oneOf(0, 0, 60), DeletedForMillis: r.oneOf(0, 30)}
		r.setRule(r.model[r.IntN(len(r.model))], p)
	case 2:
		r.drop()
	default:
		r.now += r.oneOf(1, 10, 30) * 1e6
	}
	r.settle()
}

// settle lets the sweeps finish, and compares everything with the model. Values must be readable before that too.
func (r *modelRun) settle() {
	r.endEntry()
	for rule := range r.rules.All() {
		r.listsOf(r.world, rule)
	}
	r.sweep()
	if r.rules.Hold() != 0 {
		r.t.Fatal("a hold outlasts the sweeps")
	}
	for _, m := range r.model {
		m.trim(r.now)
		rule := r.rules.Find(m.prefix, m.bucket)
		if (rule == nil) != (m.policy.Versions == 0) {
			r.t.Fatalf("the rule for %s is %+v, want the policy %+v", m.prefix, rule, m.policy)
		}
		if rule != nil {
			r.checkLists(r.world, rule, m)
			r.checkOrdered(rule, m)
		}
	}
	r.checkPast()
}

// listsOf returns the revisions of each list, oldest first, and checks the values against the history.
func (r *modelRun) listsOf(s *world, rule *Rule) map[string][]int64 {
	reader, lists := s.reader(), map[string][]int64{}
	r.must(reader.Keys(rule, []byte("/"), []byte("0"), func(key []byte, versions []*Version) (bool, error) {
		history := s.history[string(key)]
		for i, v := range slices.Backward(versions) {
			value, err := reader.Value(v)
			r.must(err)
			want := history[len(history)-1-i]
			if v.Mod != want.Mod || v.Deleted != want.Deleted || !bytes.Equal(value, want.Value) {
				r.t.Fatalf("%s has revision %d with %d bytes where its history has %d with %d", key, v.Mod, len(value), want.Mod, want.Size)
			}
			lists[string(key)] = append(lists[string(key)], v.Mod)
		}
		return true, nil
	}))
	return lists
}

func (r *modelRun) checkLists(s *world, rule *Rule, m *modelRule) {
	want, counts := map[string][]int64{}, Counts{}
	for key, list := range m.lists {
		for i, v := range list {
			want[key] = append(want[key], v.Mod)
			newest := i == len(list)-1
			switch {
			case newest && v.Deleted:
				counts.Deleted++
			case newest && !m.bucket:
				continue
			case newest:
				counts.Keys++
				counts.LiveBytes += v.bytes()
			}
			counts.Versions++
			counts.Bytes += v.bytes()
		}
	}
	got := r.listsOf(s, rule)
	if !maps.EqualFunc(got, want, slices.Equal) || rule.Counts != counts {
		r.t.Fatalf("the rule %s with %+v has\n%v, %+v, want\n%v, %+v", m.prefix, m.policy, got, rule.Counts, want, counts)
	}
}

// checkOrdered pages through a random query.
func (r *modelRun) checkOrdered(rule *Rule, m *modelRule) {
	q := OrderedQuery{Limit: 1 + r.IntN(8), NewestOnly: r.IntN(2) == 0, After: api.End(r.oneOf(0, r.Int64N(r.revision))), First: true}
	keys := keyspace.Prefix([]byte(m.prefix))
	if r.IntN(2) == 0 {
		key, end := r.keyRange()
		keys = keyspace.Of(key, end)
		q.Spans, q.Match = []Span{{Key: key, End: end}}, keys.Contains
	}
	var want, got []api.Position
	for key, list := range m.lists {
		if q.NewestOnly {
			list = list[len(list)-1:]
		}
		for _, v := range list {
			if keys.Contains([]byte(key)) && v.Position().After(q.After) {
				want = append(want, v.Position())
			}
		}
	}
	slices.SortFunc(want, func(a, b api.Position) int {
		return cmp.Or(cmp.Compare(a.Revision, b.Revision), cmp.Compare(a.Sub, b.Sub))
	})
	count, err := r.reader().Count(rule, q)
	r.must(err)
	for more := true; more; {
		page, err := r.reader().Ordered(rule, q)
		r.must(err)
		if len(page.Versions) > q.Limit || page.More && len(page.Versions) < q.Limit {
			r.t.Fatalf("a page of %+v has %d versions", q, len(page.Versions))
		}
		for _, v := range page.Versions {
			got = append(got, v.Position())
			q.After = v.Position()
		}
		more, q.First = page.More, false
	}
	if !slices.Equal(got, want) || count != int64(len(want)) {
		r.t.Fatalf("%+v of %s gives %v and the count %d, want %v", q, m.prefix, got, count, want)
	}
}

// checkPast reads a range as of a recent revision. An answer that claims to be exact must match the history.
func (r *modelRun) checkPast() {
	key, end := r.keyRange()
	revision := max(1, r.revision-r.Int64N(15))
	got, want := map[string]int64{}, map[string]int64{}
	exact, _, err := r.reader().At(key, end, Instant{Revision: revision}, func(v *Version) (bool, error) {
		got[string(v.Key)] = v.Mod
		return true, nil
	})
	r.must(err)
	if !exact {
		return
	}
	*r.exactReads++
	for k, history := range r.history {
		for _, c := range history {
			if c.Mod <= revision && keyspace.Contains(key, end, c.Key) {
				want[k] = c.Mod
				if c.Deleted {
					delete(want, k)
				}
			}
		}
	}
	if !maps.Equal(got, want) {
		r.t.Fatalf("[%s, %s) at revision %d is %v, want %v", key, end, revision, got, want)
	}
}

// checkBackup saves each rule in pages of three items, and loads it into a world with the same keys.
func (r *modelRun) checkBackup() {
	for _, m := range r.model {
		rule := r.rules.Find(m.prefix, m.bucket)
		if rule == nil {
			continue
		}
		loaded := newWorld(r.t, r.limits)
		loaded.history, loaded.now, loaded.index = r.history, r.now, r.index
		loaded.command(func(w *Writer) { r.must(w.LoadRule(*rule)) })
		for place := (&Place{}); place != nil; {
			loaded.command(func(w *Writer) {
				var err error
				room := 3
				place, err = r.reader().Save(rule, placeOf(place.Append(nil)), func(item Saved) (bool, error) {
					if room == 0 {
						return false, nil
					}
					room--
					if item.Row != nil {
						value, err := r.reader().Value(item.Row)
						r.must(err)
						item.Row.Value = value
					}
					return true, w.Load(w.Rules.Find(m.prefix, m.bucket), item)
				})
				r.must(err)
			})
		}
		loaded.sweep()
		r.checkLists(loaded, loaded.rules.Find(m.prefix, m.bucket), m)
	}
}

// TestModel runs writes, large deletes, sweeps with little space, purges and changes of rules under small limits.
func TestModel(t *testing.T) {
	exactReads := 0
	for seed := range uint64(12) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r := &modelRun{Rand: rand.New(rand.NewPCG(seed, 1)), exactReads: &exactReads}
			r.world = newWorld(t, WriteLimits{StepRows: int(r.oneOf(1, 3, 50)), CopyBytes: int(r.oneOf(1, 300, 1<<20)), ScanRows: r.oneOf(5, 1000)})
			r.model = []*modelRule{{prefix: "/"}, {prefix: "/a/"}, {prefix: "/a/", bucket: true}, {prefix: "/b/", bucket: true}}
			for range 50 {
				r.round()
			}
			r.checkBackup()

			for _, m := range r.model {
				r.setRule(m, Policy{})
			}
			r.sweep()
			rows := r.view.Scan(ruleKey(1), nil, false)
			defer rows.Close()
			if rows.Next() {
				t.Errorf("the row %q has outlived its rule", rows.Key())
			}
			if r.accounted != 0 {
				t.Errorf("%d bytes are still accounted for", r.accounted)
			}
		})
	}
	if exactReads < 100 {
		t.Errorf("only %d reads of the past were exact", exactReads)
	}
}

// This is the example of the package comment.
func TestRowsOfAList(t *testing.T) {
	s := newWorld(t, WriteLimits{StepRows: 10, CopyBytes: 100, ScanRows: 100})
	s.command(func(w *Writer) { s.must(w.SetRule("k", false, Policy{Versions: 3}, s.revision)) })
	for _, step := range []struct {
		value []byte
		want  string
	}{
		{[]byte("v1"), "[0, 0)"},
		{[]byte("v2"), "[0, 1) v1"},
		{[]byte("v3"), "[0, 2) v1 v2"},
		{nil, "[1, 4) v2 v3 marker"},
		{[]byte("v4"), "[2, 4) v3 marker"},
	} {
		s.revision++
		s.command(func(w *Writer) { s.must(w.Record(s.change("k", step.value, 0), Marking{})) })
		s.endEntry()
		l, err := s.reader().list(s.rules.Find("k", false), []byte("k"))
		s.must(err)
		got := fmt.Sprintf("[%d, %d)", l.first, l.next)
		for i := range l.rows() {
			v, err := s.reader().versionAt(l, i)
			s.must(err)
			got += " " + cmp.Or(string(v.Value), "marker")
		}
		if got != step.want {
			t.Errorf("at revision %d, the list is %s, want %s", s.revision, got, step.want)
		}
	}
}
