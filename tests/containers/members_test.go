package containers

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/client"
)

// grow has the stack run so many nodes beside its three.
func (s *stack) grow(t *testing.T, ctx context.Context, c *client.Client, more int) {
	s.env = append(s.env, fmt.Sprintf("KVORUM_MORE_NODES=%d", more)) // the last one counts
	s.run("up", "--detach")
	s.voters(t, ctx, c, 3+more)
	if more == 0 {
		// Compose forgets them with their containers.
		output(t, s.repo, nil, "docker", append([]string{"volume", "rm"}, s.volumes...)...)
		return
	}
	inspect := append([]string{"inspect", `--format={{range .Mounts}}{{if eq .Type "volume"}}{{.Name}} {{end}}{{end}}`}, strings.Fields(s.container("more"))...)
	s.volumes = strings.Fields(output(t, s.repo, nil, "docker", inspect...))
}

// renew removes a member, and has a new node take its name and service.
func (s *stack) renew(t *testing.T, ctx context.Context, c *client.Client, service string) {
	must.OK(t, must.Err(c.RemoveMember(ctx, &client.Member{Name: service})))
	s.voters(t, ctx, c, 2)
	s.run("rm", "--stop", "--force", service)
	output(t, s.repo, nil, "docker", "volume", "rm", s.project+"_"+service)
	s.run("up", "--detach")
	s.voters(t, ctx, c, 3)
	s.waitHealthy(service)
}

// voters waits until so many members vote, and no other is there.
func (s *stack) voters(t *testing.T, ctx context.Context, c *client.Client, want int) {
	s.eventually(fmt.Sprintf("%d voters", want), func() error {
		resp, err := c.Members(ctx)
		if err == nil && (len(resp.Members) != want || slices.ContainsFunc(resp.Members, (*client.Member).GetLearner)) {
			err = fmt.Errorf("the members are %v", resp.Members)
		}
		return err
	})
	t.Log(want, "voters")
}
