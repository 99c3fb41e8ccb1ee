package cluster

import (
	"context"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// Who gets no answer is told why, as far as any node has said.
func TestLostQuorumIsNamed(t *testing.T) {
	c := harness.Start(t, harness.Options{})
	ctx := bounded(t)
	cl := c.ClientOf(0)
	c.Nodes[1].Kill()
	c.Nodes[2].Kill()
	for name, call := range map[string]func(context.Context) error{
		"put": func(ctx context.Context) error {
			_, err := cl.Put(ctx, "/a", []byte("2"))
			return err
		},
		"get": func(ctx context.Context) error {
			_, err := cl.Get(ctx, "/a")
			return err
		},
		"range": func(ctx context.Context) error {
			_, err := cl.Range(ctx, client.Prefix("/a"))
			return err
		},
		"kvorum put": func(context.Context) error { // it has a limit of its own
			out, err := exec.CommandContext(ctx, filepath.Join(harness.Bin(), "kvorum"), "put", "--server", c.URLs[0], "--timeout", "8s", "/a", "2").CombinedOutput()
			if err == nil {
				return nil
			}
			return api.Errorf(api.KindTimeout, "%s", out)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var err error
			for range 10 { // a busy node takes longer to find out
				short, cancel := context.WithTimeout(ctx, 8*time.Second)
				err = call(short)
				cancel()
				if k := api.KindOf(err); k != api.KindNoLeader && k != api.KindTimeout {
					break
				}
				if strings.Contains(err.Error(), "may have taken effect") && strings.Contains(err.Error(), "not executed") {
					t.Fatalf("the error contradicts itself: %v", err)
				}
				if strings.Contains(err.Error(), "no quorum of nodes is in contact with a leader") {
					return
				}
			}
			t.Errorf("%v", err)
		})
	}
}
