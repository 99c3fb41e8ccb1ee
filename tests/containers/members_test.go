package containers

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/client"
)

// grow has the stack run so many nodes beside its three.
func (d *docker) grow(s *stack, c *client.Client, more int) {
	s.env = append(s.env, fmt.Sprintf("KVORUM_MORE_NODES=%d", more)) // the last one counts
	s.run("up", "--detach")
	s.voters(c, 3+more)
	if more == 0 {
		// Compose forgets them with their containers.
		output(d.t, d.repo, nil, "docker", append([]string{"volume", "rm"}, d.volumes...)...)
		return
	}
	inspect := append([]string{"inspect", `--format={{range .Mounts}}{{if eq .Type "volume"}}{{.Name}} {{end}}{{end}}`}, strings.Fields(d.container("more"))...)
	d.volumes = strings.Fields(output(d.t, d.repo, nil, "docker", inspect...))
}

// renew removes a member, and has a new node take its name and service.
func (d *docker) renew(s *stack, c *client.Client, service string) {
	must.OK(d.t, must.Err(c.RemoveMember(d.t.Context(), &client.Member{Name: service})))
	s.voters(c, 2)
	s.run("rm", "--stop", "--force", service)
	output(d.t, d.repo, nil, "docker", "volume", "rm", d.project+"_"+service)
	s.run("up", "--detach")
	s.voters(c, 3)
	s.waitHealthy(service)
}

// voters waits until so many members vote, and no other is there.
func (s *stack) voters(c *client.Client, want int) {
	s.eventually(fmt.Sprintf("%d voters", want), func() error {
		resp, err := c.Members(s.t.Context())
		if err == nil && (len(resp.Members) != want || slices.ContainsFunc(resp.Members, (*client.Member).GetLearner)) {
			err = fmt.Errorf("the members are %v", resp.Members)
		}
		return err
	})
	s.t.Log(want, "voters")
}
