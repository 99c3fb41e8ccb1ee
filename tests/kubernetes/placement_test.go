package kubernetes

import (
	"testing"

	apps "k8s.io/api/apps/v1"
	batch "k8s.io/api/batch/v1"
	core "k8s.io/api/core/v1"
)

// The package e2e shows what the scheduler makes of these constraints, and what "auto" does with a cluster.
func TestMachines(t *testing.T) {
	for machines, want := range map[string]struct {
		taints core.NodeInclusionPolicy
		strict bool
	}{"auto": {core.NodeInclusionPolicyIgnore, false}, "separate": {core.NodeInclusionPolicyIgnore, true}, "shared": {core.NodeInclusionPolicyHonor, false}} {
		c := find[*apps.StatefulSet](t, objects(t, map[string]any{"machines": machines}), "kvorum").Spec.Template.Spec.TopologySpreadConstraints[0]
		if c.WhenUnsatisfiable != core.DoNotSchedule || *c.NodeTaintsPolicy != want.taints || (c.MinDomains != nil) != want.strict {
			t.Errorf("%s: %v", machines, &c)
		}
	}
}

// Backups have their own placement, and a restore has that of the nodes, whose volume it creates.
func TestPlacement(t *testing.T) {
	affinity := func(key string) string {
		return "{nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: " + key + ", operator: Exists}]}]}}}"
	}
	all := objects(t, parse(t, `{root: root, restore: {file: f}, nodeSelector: {pool: all}, tolerations: [{key: all}],
affinity: {nodes: `+affinity("nodes")+`, others: `+affinity("others")+`},
backup: {claim: c, schedule: '@daily', follow: true, verifySchedule: '@daily', nodeSelector: {pool: backup}, tolerations: [{key: backup}], affinity: `+affinity("backup")+`}}`))
	for _, p := range podsOf(all) {
		name, want := p.Spec.Containers[0].Name, [3]string{"all", "all", "others"}
		switch name {
		case "node", "verify", "restore":
			want[2] = "nodes"
		case "backup", "drill":
			want = [3]string{"backup", "backup", "backup"}
		}
		terms := p.Spec.Affinity.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution.NodeSelectorTerms
		if got := [3]string{p.Spec.NodeSelector["pool"], p.Spec.Tolerations[0].Key, terms[0].MatchExpressions[0].Key}; got != want {
			t.Errorf("%s has %v, want %v", name, got, want)
		}
	}
}

func TestBackupDeadlines(t *testing.T) {
	seconds := func(p *int64) int64 {
		if p == nil {
			return -1
		}
		return *p
	}
	for values, want := range map[string][2]int64{
		"": {82800, -1}, "activeDeadlineSeconds: 0": {-1, -1}, "activeDeadlineSeconds: 2000000, startingDeadlineSeconds: 600": {2000000, 600},
	} {
		all := objects(t, parse(t, "backup: {claim: c, schedule: '@daily', follow: true, verifySchedule: '@daily', "+values+"}"))
		for _, name := range []string{"kvorum-backup", "kvorum-drill"} {
			spec := find[*batch.CronJob](t, all, name).Spec
			if got := [2]int64{seconds(spec.JobTemplate.Spec.ActiveDeadlineSeconds), seconds(spec.StartingDeadlineSeconds)}; got != want {
				t.Errorf("%q: %s has the deadlines %v, want %v", values, name, got, want)
			}
		}
	}
}
