package drivers

import (
	"context"
	"slices"

	"github.com/kvorum/kvorum/tools/bench/internal/procs"
)

// OursIn is the part of a system that has profiles, nil where there is none.
func OursIn(s System) *Kvorum {
	if s, ok := s.(interface{ ours() *Kvorum }); ok {
		return s.ours()
	}
	return nil
}

func (k *Kvorum) ours() *Kvorum { return k }

// Roles names our processes by what they do: the leader, two followers, of the
// fan-outs the one that has done more and the spare, and the gateways.
func (k *Kvorum) Roles(ctx context.Context) ([]string, error) {
	leader, err := k.Leader(ctx)
	if err != nil {
		return nil, err
	}
	names := []string{"follower", "follower", "follower"}
	for _, p := range k.group.Procs[3:] {
		names = append(names, p.Name)
	}
	names[leader] = "leader"
	second := slices.Index(names[:3], "follower")
	names[second+1+slices.Index(names[second+1:3], "follower")] = "follower-2"
	if k.FanOuts == 2 {
		names[3], names[4] = "fan-out", "spare"
		if cpu := func(i int) float64 { return procs.CPUOf(k.group.Procs[i].Pid()) }; cpu(4) > cpu(3) {
			names[3], names[4] = names[4], names[3]
		}
	}
	return names, nil
}
