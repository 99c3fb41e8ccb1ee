package dev

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// stray is a process of the cluster that this kvorum dev has not started. The user has restarted it by hand after it exited.
type stray struct {
	name string
	pid  int
}

// strays returns the cluster's processes that were started by hand (see stray). processes maps process ids to command lines.
func (l *layout) strays(processes map[int][]string) (found []stray) {
	var names []string
	for i := range l.ports {
		names = append(names, name(i))
	}
	for i := range l.fanouts {
		names = append(names, fanoutName(i))
	}
	for pid, argv := range processes {
		flag := func(name string) string {
			if i := slices.Index(argv, name); i > 0 && i+1 < len(argv) {
				return argv[i+1]
			}
			return ""
		}
		switch {
		case flag("--secret-file") == l.secret() && slices.Contains(names, flag("--name")):
			found = append(found, stray{flag("--name"), pid})
		case l.etcd != 0 && filepath.Base(argv[0]) == "kvorum-etcd" && flag("--listen") == l.listen(l.etcd) &&
			cmp.Or(flag("--secret-file"), l.secret()) == l.secret(): // a gateway with another secret belongs to another cluster
			found = append(found, stray{gatewayName, pid})
		case filepath.Base(argv[0]) == "kvorum-console" && flag("--nats") == strings.Join(l.urls(), ","): // compare --nats, because another console may have the same port
			found = append(found, stray{consoleName, pid})
		}
	}
	slices.SortFunc(found, func(a, b stray) int { return strings.Compare(a.name, b.name) })
	return found
}

// named reports whether one of the strays has the given name.
func named(strays []stray, name string) bool {
	return slices.ContainsFunc(strays, func(s stray) bool { return s.name == name })
}

// describe returns a message that names processes which were started by hand, and says how to stop them.
func describe(strays []stray) string {
	var names, pids []string
	for _, s := range strays {
		names = append(names, fmt.Sprintf("%s (process %d)", s.name, s.pid))
		pids = append(pids, strconv.Itoa(s.pid))
	}
	return fmt.Sprintf("started separately, and still running: %s; stop with: kill %s", strings.Join(names, ", "), strings.Join(pids, " "))
}
