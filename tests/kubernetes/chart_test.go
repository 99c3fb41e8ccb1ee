package kubernetes

import (
	"slices"
	"strings"
	"testing"

	"helm.sh/helm/v4/pkg/chart/v2/lint"
	"helm.sh/helm/v4/pkg/chart/v2/lint/support"
	apps "k8s.io/api/apps/v1"
	batch "k8s.io/api/batch/v1"
	core "k8s.io/api/core/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// everything switches on what is off by default.
var everything = map[string]any{
	"monitoring": true, "networkPolicy": true, "root": "kvorum-root", "priorityClass": "high", "flags": []any{"--quota-bytes=2000000000"},
	"tls":              map[string]any{"nodes": "kvorum-nodes-tls", "gateways": "kvorum-etcd-tls", "clients": "kvorum-clients-tls"},
	"backup":           map[string]any{"schedule": "0 3 * * *", "claim": "backups"},
	"imagePullSecrets": []any{"registry"}, "nodeSelector": map[string]any{"disk": "local"}, "storage": map[string]any{"class": "local"},
	"leaderPriorities": []any{1},
	"tolerations":      []any{map[string]any{"key": "dedicated", "operator": "Exists"}},
}

func TestLint(t *testing.T) {
	for name, values := range map[string]map[string]any{"default": {}, "everything": everything} {
		for _, m := range lint.RunAll(chart, values, "default").Messages {
			if m.Severity > support.InfoSev {
				t.Errorf("%s: %s", name, m)
			}
		}
	}
}

// What a pod needs is in the chart, or named in the values.
func TestObjects(t *testing.T) {
	given := []string{"kvorum-root", "kvorum-nodes-tls", "kvorum-etcd-tls", "kvorum-clients-tls", "backups"}
	for name, values := range map[string]map[string]any{"default": {}, "everything": everything} {
		all := objects(t, values)
		has := func(what string) bool {
			return slices.Contains(given, what) || slices.ContainsFunc(all, func(o meta.Object) bool { return o.GetName() == what })
		}
		selected := func(s map[string]string) bool {
			return slices.ContainsFunc(podsOf(all), func(p core.PodTemplateSpec) bool { return within(s, p.Labels) })
		}
		for _, p := range podsOf(all) {
			checkPod(t, name, p.Spec, has)
		}
		for _, o := range all {
			if s, ok := o.(*core.Service); ok && !selected(s.Spec.Selector) {
				t.Errorf("%s: the service %s selects nothing", name, s.Name)
			}
			if s, ok := o.(*core.Service); ok && slices.ContainsFunc(s.Spec.Ports, func(p core.ServicePort) bool { return p.AppProtocol == nil }) {
				t.Errorf("%s: a port of the service %s declares no protocol", name, s.Name)
			}
		}
	}
}

func within(some, all map[string]string) bool {
	for k, v := range some {
		if all[k] != v {
			return false
		}
	}
	return true
}

func podsOf(all []meta.Object) (pods []core.PodTemplateSpec) {
	for _, o := range all {
		switch o := o.(type) {
		case *apps.StatefulSet:
			pods = append(pods, o.Spec.Template)
		case *apps.Deployment:
			pods = append(pods, o.Spec.Template)
		case *batch.Job:
			pods = append(pods, o.Spec.Template)
		case *batch.CronJob:
			pods = append(pods, o.Spec.JobTemplate.Spec.Template)
		}
	}
	return pods
}

func checkPod(t *testing.T, name string, p core.PodSpec, has func(string) bool) {
	t.Helper()
	c := p.Containers[0]
	volumes := map[string]bool{"data": true} // the StatefulSet's claim
	for _, v := range p.Volumes {
		volumes[v.Name] = true
		if v.Secret != nil && !has(v.Secret.SecretName) || v.PersistentVolumeClaim != nil && !has(v.PersistentVolumeClaim.ClaimName) {
			t.Errorf("%s: the volume %s of %s is of nothing that there is", name, v.Name, c.Name)
		}
	}
	for _, m := range c.VolumeMounts {
		if !volumes[m.Name] {
			t.Errorf("%s: %s mounts %s, which is no volume", name, c.Name, m.Name)
		}
	}
	if !slices.ContainsFunc(c.VolumeMounts, func(m core.VolumeMount) bool { return m.MountPath == "/tmp" && !m.ReadOnly }) {
		t.Errorf("%s: %s cannot write temporary files", name, c.Name)
	}
	if p.ServiceAccountName != "" && !has(p.ServiceAccountName) {
		t.Errorf("%s: %s has no service account", name, c.Name)
	}
	if c.Resources.Limits.Memory().IsZero() || !*c.SecurityContext.ReadOnlyRootFilesystem || !*p.SecurityContext.RunAsNonRoot {
		t.Errorf("%s: %s runs without bounds", name, c.Name)
	}
}

// Values that would not work are refused before anything changes.
func TestBadValues(t *testing.T) {
	for want, values := range map[string]map[string]any{
		"nodes":                  {"nodes": 8},
		"replicas":               {"replicas": 3},
		"backup.claim: name the": {"backup": map[string]any{"schedule": "0 3 * * *"}},
		"that has the backup":    {"restore": map[string]any{"file": "monday.backup"}},
		"fullnameOverride":       {"fullnameOverride": "Not_a_name"},
		"podLabels":              {"podLabels": map[string]any{"number": 1}},
		"natsKV":                 {"natsKV": "yes"},
		"machines":               {"machines": "two"},
		"electionTimeout":        {"electionTimeout": "100ms"},
		"leaderPriorities":       {"leaderPriorities": []any{-1}},
		"without TLS":            {"tls": map[string]any{"nodes": "nodes"}},
		"needs tls.nodes":        {"tls": map[string]any{"crl": "revoked"}},
		"needs tls.gateways":     {"tls": map[string]any{"gatewaysCRL": "revoked"}},
	} {
		if _, err := renderChart(load(t), values, ""); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: %v", values, err)
		}
	}
}
