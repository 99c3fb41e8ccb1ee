package input

import "testing"

func TestNearest(t *testing.T) {
	names := []string{"data-dir", "peers", "peer-listen", "listen", "lock", "help", "--user", "--no-password"}
	for typed, want := range map[string]string{
		"data_dir": "data-dir", "datadir": "data-dir", "peer": "peers", "lisetn": "listen", "peers": "peers", "certificate": "", "": "",
		"unlock": "", "health": "", "--json": "", "--password": "", "--usr": "--user", "data": "data-dir", "locking": "lock",
	} {
		if got := NearestName(typed, names); got != want {
			t.Errorf("%q: %q, want %q", typed, got, want)
		}
	}
}
