package dev

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/kvorum/kvorum/internal/system/freeport"
)

// layout is a cluster's place on this machine: the data folder and all ports.
type layout struct {
	dir     string // absolute
	host    string // where clients are listened for
	ports   []nodePorts
	former  int // how many of these, the last ones, do not belong to the cluster, or are to leave it
	joined  int // how many of these, the last ones, came after it was founded
	fanouts int
	etcd    int // port of the gateway, 0 without one
	console int // port of the web page, 0 without one
	secure  bool
	// otherPassword: root's password is not the one in the password file, as after a restore.
	otherPassword bool
	// reserved keeps other clusters from choosing the ports of a node that is not listening.
	reserved *freeport.Set
}

// nodePorts are a node's ports on 127.0.0.1. What is kept in dev.json is kept
// so that a node can be started again by hand; identity is in the names alone,
// so a port that was taken meanwhile is replaced at the next start.
type nodePorts struct {
	Peer   int `json:"peer"`
	Route  int `json:"route"`
	Etcd   int `json:"etcd"` // used if there is a gateway
	client int
}

func (l *layout) secret() string { return filepath.Join(l.dir, secretFile) }

// name is the name of node i, from 0.
func name(i int) string { return "node-" + strconv.Itoa(i+1) }

// fanoutName is the name of fan-out replica i, from 0.
func fanoutName(i int) string { return "watch-" + strconv.Itoa(i+1) }

// nodes are those that belong to the cluster and are to stay.
func (l *layout) nodes() []nodePorts { return l.ports[:len(l.ports)-l.former] }

// leaves: node i is to be removed from the cluster. Its folder goes last.
func (l *layout) leaves(i int) bool {
	_, err := os.Stat(l.folder(i))
	return i >= len(l.nodes()) && err == nil
}

// runs: there is to be a process for node i.
func (l *layout) runs(i int) bool { return i < len(l.nodes()) || l.leaves(i) }

// folder is where node i has its data.
func (l *layout) folder(i int) string { return filepath.Join(l.dir, name(i)) }

// urls are the addresses for clients.
func (l *layout) urls() []string {
	var urls []string
	for _, p := range l.nodes() {
		urls = append(urls, l.scheme("nats", "tls")+"://"+l.reach(p.client))
	}
	return urls
}

// etcdURL is where clients of etcd reach a port.
func (l *layout) etcdURL(port int) string { return l.scheme("http", "https") + "://" + l.reach(port) }

// endpoints are the nodes' own addresses for clients of etcd.
func (l *layout) endpoints() (urls []string) {
	for _, p := range l.nodes() {
		urls = append(urls, l.etcdURL(p.Etcd))
	}
	return urls
}

// announce is what is printed before "ready".
func (l *layout) announce() string {
	var b strings.Builder
	for i, url := range l.urls() {
		fmt.Fprintf(&b, "%s  %s  log %s\n", name(i), url, filepath.Join(l.dir, name(i)+".log"))
	}
	if l.etcd != 0 {
		fmt.Fprintf(&b, "%s  %s  log %s\n", gatewayName, l.etcdURL(l.etcd), filepath.Join(l.dir, gatewayName+".log"))
		fmt.Fprintf(&b, "  or at every node: --endpoints %s\n", strings.Join(l.endpoints(), ","))
	}
	if l.console != 0 {
		fmt.Fprintf(&b, "%s  %s  log %s\n", consoleName, l.page(), filepath.Join(l.dir, consoleName+".log"))
	}
	fmt.Fprintf(&b, "export NATS_URL=%s\n", strings.Join(l.urls(), ","))
	return b.String() + l.examples()
}

func (l *layout) scheme(open, secure string) string {
	if l.secure {
		return secure
	}
	return open
}
