package pipeline

import "testing"

func TestCheck(t *testing.T) {
	put := func(revision int64) Write { return Write{Value: []byte("v"), Revision: revision} }
	del := func(revision int64) Write { return Write{Revision: revision} }
	for name, c := range map[string]struct {
		burst              []Write
		ordered, unordered bool // whether each kind of client accepts it after revision 5
	}{
		"in order":                   {[]Write{put(6), del(7), put(9)}, true, true},
		"not acknowledged":           {[]Write{put(6), put(0), put(7)}, true, true},
		"a delete of nothing":        {[]Write{del(5), put(6), del(6)}, true, true},
		"overtaken":                  {[]Write{put(7), put(6)}, false, true},
		"a delete overtakes its put": {[]Write{put(6), del(5)}, false, true},
		"before the last burst":      {[]Write{put(5)}, false, false},
	} {
		for ordered, want := range map[bool]bool{true: c.ordered, false: c.unordered} {
			client := Client{Ordered: ordered, newest: 5}
			if err := client.check(c.burst); (err == nil) != want {
				t.Errorf("%s, ordered %v: %v", name, ordered, err)
			}
		}
	}
}
