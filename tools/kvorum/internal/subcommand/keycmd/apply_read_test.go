package keycmd

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/admin/changeset"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/kvorumtest"
	"github.com/kvorum/kvorum/tools/kvorum/internal/keyfile"
	"github.com/kvorum/kvorum/tools/kvorum/internal/keyset"
)

// outcome returns the changes and warnings for writing the value "new" to the named keys below /p/.
func outcome(current keyset.Set, names []string) string {
	var entries []keyfile.Entry
	for _, name := range names {
		entries = append(entries, keyfile.Entry{Key: name, Value: []byte("new")})
	}
	plan, err := newApplyPlan("/p/", current, entries, changeset.Options{})
	if err != nil {
		return err.Error()
	}
	return fmt.Sprint(plan.Revision, len(plan.Changes), plan.Digest(), keysWithoutFiles(plan, current))
}

func TestReadSkipsTheKeysThatAPlanDoesNotNeed(t *testing.T) {
	ctx, c := t.Context(), kvorumtest.Start(t).Client()
	const requestsMax = 100 // a fifth of the adjacent keys
	const others = 2 * listedKeys
	for first := 0; first < others; first += api.MaxTxnOps {
		txn := c.Txn()
		for i := range api.MaxTxnOps {
			txn.Then(client.Put(fmt.Sprintf("/p/m/%05d", first+i), nil))
		}
		must.In(t).Get(txn.Commit(ctx))
	}
	for _, name := range []string{"a", "a-b", "dir/x", "dir/y/z", "m", "z/same", "z/other"} {
		must.In(t).Get(c.Put(ctx, "/p/"+name, []byte(map[bool]string{true: "new", false: "old"}[name == "z/same"])))
	}
	whole := must.In(t).Get(c.Snapshot(ctx, client.Prefix("/p/")))
	var adjacent []string
	for i := range 500 {
		adjacent = append(adjacent, fmt.Sprintf("m/%05d", 7000+i))
	}
	for name, test := range map[string]struct {
		names   []string
		keysMax int
	}{
		"nothing":                {nil, 0},
		"one key":                {[]string{"a"}, 2},
		"both ends":              {[]string{"a", "a-b", "z/same", "z/other", "z/missing"}, 4},
		"below a key":            {[]string{"a/b/c", "m/08000/below"}, 10},
		"above keys":             {[]string{"dir", "z"}, 4},
		"many adjacent keys":     {adjacent, 501},
		"a key that is too long": {[]string{strings.Repeat("k", api.MaxKeyBytes)}, whole.Len()},
	} {
		t.Run(name, func(t *testing.T) {
			sent := c.Conn().Stats().OutMsgs
			current := must.In(t).Get(readExisting(ctx, c, "/p/", test.names))
			if sent = c.Conn().Stats().OutMsgs - sent; sent > requestsMax {
				t.Errorf("%d requests, want at most %d", sent, requestsMax)
			}
			if keys := len(slices.Collect(current.List(""))); keys > test.keysMax {
				t.Errorf("%d keys were read, want at most %d", keys, test.keysMax)
			}
			must.Equal(t, outcome(current, test.names), outcome(whole, test.names))
		})
	}
}
