package cluster

import (
	"context"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/tests/harness"
)

// awaitAdvice returns the first command in the log of a node that begins with a prefix.
func awaitAdvice(c *harness.Cluster, p *harness.Process, prefix string) (command string) {
	pattern := regexp.MustCompile("`" + regexp.QuoteMeta(prefix) + "[^`]*`")
	c.Until(p.Name+" to advise "+prefix, func(context.Context) bool {
		command = strings.Trim(pattern.FindString(p.Log()), "`")
		return command != ""
	})
	return command
}

// The logged command saves the data of the node that is left. TestSurvivorsData restores it.
func TestAdviceAfterTwoEmptyDisks(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{})
	harness.Wipe(c.Nodes[1:]...)
	harness.StartAll(c.Nodes[1:])
	command := awaitAdvice(c, c.Nodes[1], "kvorum snapshot save")
	args := strings.Fields(command)
	for i, arg := range args {
		if value, ok := map[string]string{"FILE": c.Nodes[0].Flag("--secret-file"), "left.backup": filepath.Join(t.TempDir(), arg)}[arg]; ok {
			args[i] = value
		}
	}
	harness.Run(t, args[0], args[1:]...)
}

// All members move at once. There are two, a number that cannot found a cluster.
func TestAdviceAfterAllAddressesChanged(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Nodes: 1, Joiners: 1})
	c.Nodes[1].Start()
	awaitVoters(t, c, c.Client(), 2)
	sameDigests(t, c)
	for _, p := range c.Nodes {
		p.Terminate()
	}
	for i, p := range c.Nodes {
		to := harness.FreePorts(t, 3)
		c.URLs[i] = strings.Replace(c.URLs[i], p.Flag("--listen"), to[2], 1)
		p.With("--peer-listen", to[0], "--route-listen", to[1], "--listen", to[2])
		p.Start()
	}
	_, peers, _ := strings.Cut(awaitAdvice(c, c.Nodes[0], "kvorum-node"), "--peers ")
	for _, p := range c.Nodes {
		peers = strings.Replace(peers, p.Name+"=HOST:PORT", p.Name+"="+p.Flag("--peer-listen"), 1)
	}
	for _, p := range c.Nodes {
		p.Restart("--peers", peers)
	}
	c.Until("a write", func(ctx context.Context) bool {
		_, err := c.Client().Put(ctx, "/moved", nil)
		return err == nil
	})
}
