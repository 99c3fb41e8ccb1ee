package lockkey_test

import (
	"fmt"
	"math"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/shared/lockkey"
)

func TestShort(t *testing.T) {
	for key, want := range map[string]int64{
		"a/b/1234": 0x1234, "a/b/-3": -3, "a/b/fffffffffffffff": 1<<60 - 1, "a/b/-8000000000000000": math.MinInt64,
		"a/b/1000000000000000": 0, "a/b/-8000000000000001": 0, "a/b/012": 0, "a/b/0": 0, "a/b/-0": 0, "a/b/-": 0, "a/b/": 0,
		"a/b/+1": 0, "a/b/1A": 0, "a/b/1g": 0, "/12": 0, "12": 0,
	} {
		if name, lease, ok := lockkey.Short([]byte(key)); lease != want || ok != (want != 0) || (ok && string(name) != "a/b") {
			t.Errorf("%s: %q, %d, %t", key, name, lease, ok)
		}
	}
}

func TestName(t *testing.T) {
	for key, want := range map[string]bool{"a/fffffffffffffffd": true, "a/-3": true, "a/3": false, "/-3": false} {
		if name, ok := lockkey.Name(key, -3); ok != want || (ok && name != "a") {
			t.Errorf("%s: %q, %t", key, name, ok)
		}
	}
}

// Short accepts the key that an etcd client writes for any lease, unless that is the native key, and accepts nothing else.
func FuzzShort(f *testing.F) {
	f.Add("a/-1f", int64(4660))
	f.Add("a/0f", int64(1<<60))
	f.Fuzz(func(t *testing.T, key string, id int64) {
		if name, lease, ok := lockkey.Short([]byte(key)); ok {
			must.Equal(t, fmt.Sprintf("%s/%x", name, lease), key)
		}
		_, _, ok := lockkey.Short(fmt.Appendf(nil, "a/%x", id))
		must.Equal(t, ok, id != 0 && id < 1<<60)
	})
}
