package embedded

import (
	"cmp"
	"slices"

	"github.com/kvorum/kvorum/internal/natsbus/internal/natsx"
)

// On the peer bus, a server's name is that of its member. nats-server accepts routes to several servers with one name, and each of
// them would get the member's messages. So the name belongs to the process with the oldest open route, and the Guard closes the
// routes of every other. The routes of a process close when it exits, or when it does not answer a ping. Its successor then gets
// in.

// holder returns the id of the server that a name belongs to, or "" if there is none.
func (g *Guard) holder(name string, routes []natsx.Route) string {
	if name == g.server.NATS.Name() {
		return g.server.NATS.ID()
	}
	named := slices.DeleteFunc(slices.Clone(routes), func(r natsx.Route) bool { return r.RemoteName != name })
	if len(named) == 0 {
		return ""
	}
	return slices.MinFunc(named, func(a, b natsx.Route) int { return cmp.Compare(a.GetID(), b.GetID()) }).RemoteID
}

// closeDuplicates closes those routes that lead to a second process with a member's name.
func (g *Guard) closeDuplicates(routes []natsx.Route) {
	for _, r := range routes {
		if g.holder(r.RemoteName, routes) == r.RemoteID {
			continue
		}
		g.noteDuplicate(r)
		r.StopRedialing()
		closeSocket(r.ClientAuthentication)
	}
}

// noteDuplicate remembers a second process, and logs a warning the first time.
func (g *Guard) noteDuplicate(r natsx.Route) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.duplicates[r.RemoteID] != "" {
		return
	}
	if g.duplicates == nil || len(g.duplicates) >= contactsMax {
		g.duplicates = map[string]string{}
	}
	g.duplicates[r.RemoteID] = r.RemoteName
	g.server.Log.Warn("refusing a second process with the name of a member, until the first has stopped or no longer answers",
		"member", r.RemoteName, "host", hostOf(r))
}

// isDuplicate reports whether a server was refused for its name, and that name still belongs to another process.
func (g *Guard) isDuplicate(serverID string) bool {
	g.mu.Lock()
	name := g.duplicates[serverID]
	g.mu.Unlock()
	if name == "" {
		return false
	}
	holder := g.holder(name, natsx.Routes(g.server.NATS))
	return holder != "" && holder != serverID
}
