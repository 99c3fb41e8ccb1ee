package roster_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/libs/api"
)

func node(id uint64, name string) *command.Member { return &command.Member{Id: id, Name: name} }

func add(id uint64, name string) *command.Change {
	return &command.Change{Change: &command.Change_Add{Add: node(id, name)}}
}

func rename(id uint64, name string) *command.Change {
	return &command.Change{Change: &command.Change_Update{Update: node(id, name)}}
}

func remove(id uint64) *command.Change {
	return &command.Change{Change: &command.Change_Remove{Remove: id}}
}

func promote(id uint64) *command.Change {
	return &command.Change{Change: &command.Change_Promote{Promote: id}}
}

func found(version uint32, ids ...uint64) *command.Change {
	r := &command.Roster{Version: version, Voters: ids}
	for _, id := range ids {
		r.Members = append(r.Members, node(id, fmt.Sprint("n", id)))
	}
	return &command.Change{Change: &command.Change_Found{Found: r}}
}

// Each story is changes in their order, and what becomes of the last one: the voters and
// learners, or the error.
func TestChange(t *testing.T) {
	addresses := &command.Change{Change: &command.Change_Update{Update: &command.Member{Id: 2, Name: "other", PeerAddress: "host:1"}}}
	for name, c := range map[string]struct {
		story []*command.Change
		want  string
	}{
		"founded":              {[]*command.Change{found(1, 1, 2, 3)}, "[1 2 3] []"},
		"a version too far":    {[]*command.Change{found(2, 1, 2, 3)}, "bad_request"},
		"founded twice":        {[]*command.Change{found(1, 1), found(1, 1)}, "bad_request"},
		"before it is founded": {[]*command.Change{add(4, "n4")}, "unavailable"},
		"a learner":            {[]*command.Change{found(1, 1, 5), add(4, "n4")}, "[1 5] [4]"},
		"a voter":              {[]*command.Change{found(1, 1, 5), add(4, "n4"), promote(4)}, "[1 4 5] []"},
		"two learners":         {[]*command.Change{found(1, 1), add(4, "n4"), add(5, "n5")}, "unavailable"},
		"a name in use":        {[]*command.Change{found(1, 1), add(4, "n1")}, "bad_request"},
		"a member again":       {[]*command.Change{found(1, 1), add(1, "n1")}, "bad_request"},
		"a place":              {[]*command.Change{found(1, 1), add(4, "")}, "[1] [4]"},
		"a place is taken":     {[]*command.Change{found(1, 1), add(4, ""), rename(4, "n4"), promote(4), add(5, "n4")}, "bad_request"},
		"by a name in use":     {[]*command.Change{found(1, 1), add(4, ""), rename(4, "n1")}, "bad_request"},
		"without an id":        {[]*command.Change{found(1, 1), add(0, "n4")}, "bad_request"},
		"an eighth":            {[]*command.Change{found(1, 1, 2, 3, 4, 5, 6, 7), add(8, "n8")}, "bad_request"},
		"removed":              {[]*command.Change{found(1, 1, 2, 3), remove(2)}, "[1 3] []"},
		"a learner removed":    {[]*command.Change{found(1, 1), add(4, "n4"), remove(4)}, "[1] []"},
		"removed and back":     {[]*command.Change{found(1, 1, 2), remove(2), add(2, "n2")}, "bad_request"},
		"its name comes back":  {[]*command.Change{found(1, 1, 2), remove(2), add(4, "n2")}, "[1] [4]"},
		"the last voter":       {[]*command.Change{found(1, 1), add(4, "n4"), remove(1)}, "bad_request"},
		"nobody removed":       {[]*command.Change{found(1, 1), remove(9)}, "not_found"},
		"nobody promoted":      {[]*command.Change{found(1, 1), promote(9)}, "not_found"},
		"a voter promoted":     {[]*command.Change{found(1, 1), promote(1)}, "bad_request"},
		"other addresses":      {[]*command.Change{found(1, 1, 2), addresses}, "[1 2] []"},
		"nothing":              {[]*command.Change{found(1, 1), {}}, "bad_request"},
	} {
		t.Run(name, func(t *testing.T) {
			r, got := &command.Roster{}, ""
			for i, change := range c.story {
				before := r.String()
				next, err := roster.Change(r, change)
				if r.String() != before {
					t.Fatalf("change %d changes the roster that it is given", i)
				}
				if err != nil {
					got = string(api.KindOf(err))
					if i < len(c.story)-1 {
						t.Fatalf("change %d: %v", i, err)
					}
					break
				}
				r = next
				conf := roster.Conf(r)
				got = fmt.Sprint(conf.Voters, conf.Learners)
			}
			if strings.ReplaceAll(got, "][", "] [") != c.want {
				t.Errorf("%s, want %s", got, c.want)
			}
		})
	}
	r, err := roster.Change(&command.Roster{Version: 1, Members: []*command.Member{node(2, "n2")}}, addresses)
	if m := roster.Find(r, 2); err != nil || m.PeerAddress != "host:1" || m.Name != "n2" {
		t.Errorf("after an update: %v, %v", m, err)
	}
}
