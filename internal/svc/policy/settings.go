package policy

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// scope reports whether p must be as strict as other. A node never has to be as strict as a gateway.
type scope func(p, other *kvpb.Policy) bool

func ownKind(p, other *kvpb.Policy) bool         { return other.Kind == p.Kind }
func nodesAndOwnKind(p, other *kvpb.Policy) bool { return other.Kind == p.Kind || other.Kind == Node }

func unlessIntended(setting string) string {
	return fmt.Sprintf(" If the difference is intended, set `--may-differ %s`.", setting)
}

// strictest returns a check that requires a program's setting to have the value want, as soon as any other program for which
// counts is true has that value.
func strictest(want string, counts scope, summary, remedy string) check {
	return func(setting string, p *kvpb.Policy, all []*kvpb.Policy) *difference {
		i := slices.IndexFunc(all, func(other *kvpb.Policy) bool { return counts(p, other) && valueOf(other, setting) == want })
		if i < 0 || valueOf(p, setting) == want {
			return nil
		}
		return &difference{summary, fmt.Sprintf("%s, as on %s, and restart.", remedy, Label(all[i])) + unlessIntended(setting)}
	}
}

// sameValue checks that a program has the value that most nodes have.
func sameValue(setting string, p *kvpb.Policy, all []*kvpb.Policy) *difference {
	model := cmp.Or(typical(ofKind(all, Node), setting), p)
	got, want := valueOf(p, setting), valueOf(model, setting)
	if got == want {
		return nil
	}
	remedy := fmt.Sprintf("Set `--%s %s`", setting, want)
	if want == "" && setting == NatsKVDomain { // its default is not empty
		remedy = fmt.Sprintf("Set `--%s=`", setting)
	} else if want == "" {
		remedy = fmt.Sprintf("Remove `--%s`", setting)
	}
	return &difference{"--" + setting + " differs", fmt.Sprintf("It is %s. %s, as on %s, and restart.", cmp.Or(got, "not set"), remedy, Label(model)) + unlessIntended(setting)}
}

// sameFile returns a check that a program has the same digest of a file as most nodes. The check cannot know which version is the
// intended one.
func sameFile(summary, file string) check {
	return func(setting string, p *kvpb.Policy, all []*kvpb.Policy) *difference {
		model := cmp.Or(typical(ofKind(all, Node), setting), p)
		got, want := valueOf(p, setting), valueOf(model, setting)
		if got == want {
			return nil
		}
		return &difference{summary, fmt.Sprintf("A token may be accepted by some nodes only. The digest is %s, and %s on %s. Give all nodes the same %s.",
			cmp.Or(got, "absent"), cmp.Or(want, "absent"), Label(model), file)}
	}
}

// neededAfterFailover checks that a standby has a listener if all other nodes have it. Voters may differ in their listeners.
func neededAfterFailover(setting string, p *kvpb.Policy, all []*kvpb.Policy) *difference {
	if !p.Standby || len(all) == 1 || slices.ContainsFunc(all, func(other *kvpb.Policy) bool { return (valueOf(other, setting) == "") != (other == p) }) {
		return nil
	}
	return &difference{"--" + setting + " is missing",
		fmt.Sprintf("All voters have it, so its clients could not connect after a failover. Set `--%s`, and restart.", setting) + unlessIntended(setting)}
}
