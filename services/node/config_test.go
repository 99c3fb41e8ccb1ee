package node

import (
	"strings"
	"testing"
)

func TestConfig(t *testing.T) {
	peers, err := ParsePeers("node-1=a:1,node-2=b:2, node-3=c:3")
	if err != nil || len(peers) != 3 || peers[2] != (Peer{Name: "node-3", Address: "c:3"}) {
		t.Fatalf("%v %v", peers, err)
	}
	good := Config{Name: "node-1", Peers: peers, DataDir: "d", Secret: "0123456789abcdef", Token: "t"}
	if err := good.check(); err != nil {
		t.Errorf("a good configuration: %v", err)
	}
	other := good
	other.Peers = []Peer{peers[2], peers[0], peers[1]}
	if good.ClusterID() != other.ClusterID() {
		t.Error("the cluster's id depends on the order of its members")
	}
	other.Token = "u"
	if good.ClusterID() == other.ClusterID() {
		t.Error("the cluster's id does not depend on the token")
	}
	for says, change := range map[string]func(*Config){
		"--name":                    func(c *Config) { c.Name = "" },
		"--peers is missing":        func(c *Config) { c.Peers = nil },
		"1, 3, 5 or 7":              func(c *Config) { c.Peers = peers[:2] },
		"--data-dir":                func(c *Config) { c.DataDir = "" },
		"secret":                    func(c *Config) { c.Secret = "short" },
		"duplicate name or address": func(c *Config) { c.Peers = []Peer{peers[0], peers[1], peers[1]} },
		"dots":                      func(c *Config) { c.Peers = []Peer{peers[0], peers[1], {Name: "a.b", Address: "c:3"}} },
	} {
		c := good
		change(&c)
		if err := c.check(); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%s: %v", says, err)
		}
	}
	for _, bad := range []string{"node-1", "=a:1", "node-1=a"} {
		if p, err := ParsePeers(bad); err == nil {
			t.Errorf("peers %q: %v", bad, p)
		}
	}
}
