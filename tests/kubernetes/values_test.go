package kubernetes

import (
	"io/fs"
	"maps"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	helmcommon "helm.sh/helm/v4/pkg/chart/common"
	helmchart "helm.sh/helm/v4/pkg/chart/v2"
	apps "k8s.io/api/apps/v1"
	batch "k8s.io/api/batch/v1"
	core "k8s.io/api/core/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// A copy of the chart works as the dependency of a chart with its own templates.
func TestDependency(t *testing.T) {
	if err := filepath.WalkDir(chart, func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.Type()&fs.ModeSymlink != 0 {
			t.Errorf("%s is a link, which a copy of the chart cannot follow", path)
		}
		return err
	}); err != nil {
		t.Fatal(err)
	}
	parent := &helmchart.Chart{Metadata: &helmchart.Metadata{APIVersion: "v2", Name: "app", Version: "1.0.0"}}
	for _, name := range []string{"name", "labels", "selector", "pod", "container", "env", "secret"} {
		define := `{{ define "` + name + `" }}{{ fail "the parent's template is used" }}{{ end }}`
		parent.Templates = append(parent.Templates, &helmcommon.File{Name: "templates/_" + name + ".tpl", Data: []byte(define)})
	}
	parent.AddDependency(load(t))
	all := decode(t, parent, parse(t, "{global: {a: b}, kvorum: {enabled: true, fullnameOverride: store, monitoring: true}}"))
	find[*apps.StatefulSet](t, all, "store")
	for _, o := range all {
		if !strings.HasPrefix(o.GetName(), "store") {
			t.Errorf("%T %s ignores fullnameOverride", o, o.GetName())
		}
	}
}

// "helm upgrade --reuse-values" replaces the chart's defaults with those of the installed chart.
// The result must be the same, and what Kubernetes cannot change must be as it was.
func TestValuesOfFirstRelease(t *testing.T) {
	text := must.ReadFile(t, "testdata/values-0.1.0.yaml")
	c := load(t)
	c.Values = parse(t, string(text))
	values := parse(t, "{secret: own, root: root, monitoring: true, networkPolicy: true, tls: {nodes: a, gateways: b}, backup: {claim: c, schedule: '@daily'}}")
	reused := decode(t, c, values)
	if !reflect.DeepEqual(reused, objects(t, values)) {
		t.Error("the defaults of chart 0.1.0 give other objects than the current defaults")
	}
	text = must.ReadFile(t, "testdata/immutable-0.1.0.yaml")
	want := find[*apps.StatefulSet](t, decodeText(t, string(text)), "kvorum").Spec
	s := find[*apps.StatefulSet](t, reused, "kvorum").Spec
	got := apps.StatefulSetSpec{Selector: s.Selector, ServiceName: s.ServiceName, PodManagementPolicy: s.PodManagementPolicy, VolumeClaimTemplates: s.VolumeClaimTemplates}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("immutable fields have changed:\n%+v\nwant\n%+v", got, want)
	}
}

func TestNATSKeyValue(t *testing.T) {
	for values, want := range map[string]bool{"{}": false, "{natsKV: true}": true} {
		args := find[*apps.StatefulSet](t, objects(t, parse(t, values)), "kvorum").Spec.Template.Spec.Containers[0].Args
		if slices.Contains(args, "--nats-kv") != want {
			t.Errorf("with %s, the arguments are %q", values, args)
		}
	}
}

func TestRevocationLists(t *testing.T) {
	for tls, want := range map[string][3]string{ // of nodes, fan-outs and gateways
		"nodes: a, gateways: b":                         {},
		"nodes: a, gateways: b, crl: c":                 {"c", "c", "c"},
		"nodes: a, gateways: b, gatewaysCRL: c":         {"c", "c", "c"},
		"nodes: a, gateways: b, crl: c, gatewaysCRL: d": {"c", "c", "d"},
		"gateways: b, gatewaysCRL: c":                   {"", "", "c"},
	} {
		all := objects(t, parse(t, "tls: {"+tls+"}"))
		for i, pod := range []core.PodSpec{
			find[*apps.StatefulSet](t, all, "kvorum").Spec.Template.Spec,
			find[*apps.Deployment](t, all, "kvorum-watch").Spec.Template.Spec, find[*apps.Deployment](t, all, "kvorum-etcd").Spec.Template.Spec,
		} {
			c := pod.Containers[0]
			// Another CA may have signed the gateways' list, and --crl-file would refuse that.
			borrowed := want[i] != "" && c.Name != "etcd" && !strings.Contains(tls, "crl:")
			const file = "/run/kvorum/crl/crl.pem"
			if slices.Contains(c.Args, "--crl-file="+file) != (want[i] != "" && !borrowed) ||
				slices.Contains(c.Args, "--gateways-crl-file="+file) != borrowed || mountedSecret(pod, "/run/kvorum/crl") != want[i] {
				t.Errorf("%s: %s has the arguments %q and the volumes %v", tls, c.Name, c.Args, pod.Volumes)
			}
		}
	}
}

// Nodes and gateways must agree on it.
func TestElectionTimeout(t *testing.T) {
	for _, timeout := range []string{"500ms", "0.5s", "1s", "2.5s", "10s", "1m"} {
		all := objects(t, map[string]any{"electionTimeout": timeout})
		for _, p := range []core.PodTemplateSpec{find[*apps.StatefulSet](t, all, "kvorum").Spec.Template, find[*apps.Deployment](t, all, "kvorum-etcd").Spec.Template} {
			if args := p.Spec.Containers[0].Args; !slices.Contains(args, "--election-timeout="+timeout) {
				t.Errorf("the arguments are %q", args)
			}
		}
	}
}

func TestLeaderPriorities(t *testing.T) {
	files := find[*core.ConfigMap](t, objects(t, parse(t, "leaderPriorities: [5, 10000000]")), "kvorum-nodes").Data
	for name, want := range map[string]string{"kvorum-0.conf": "5", "kvorum-1.conf": "10000000", "kvorum-6.conf": "0"} {
		if got := strings.TrimSpace(files[name]); got != "leader-priority = "+want {
			t.Errorf("%s has %q", name, got)
		}
	}
}

func TestIssuers(t *testing.T) {
	all := objects(t, parse(t, `tokens: {serviceAccounts: true, serviceAccountIssuer: "https://oidc.example.com", files: keys,
issuers: [{name: ci, issuer: "https://ci.example.com", audience: "a: b", keys-file: /run/kvorum/issuers/ci.json}]}`))
	var issuers []map[string]string
	must.OK(t, yaml.Unmarshal([]byte(find[*core.ConfigMap](t, all, "kvorum-nodes").Data["issuers.yaml"]), &issuers))
	if len(issuers) != 2 || issuers[0]["issuer"] != "https://oidc.example.com" || issuers[0]["audience"] != "kvorum" || issuers[1]["audience"] != "a: b" {
		t.Errorf("the issuers are %v", issuers)
	}
	pod := find[*apps.StatefulSet](t, all, "kvorum").Spec.Template.Spec
	if !slices.Contains(pod.Containers[0].Args, "--issuers-file=/run/kvorum/config/issuers.yaml") || mountedSecret(pod, "/run/kvorum/issuers") != "keys" {
		t.Errorf("the node has the arguments %q and the volumes %v", pod.Containers[0].Args, pod.Volumes)
	}
	other := objects(t, parse(t, `tokens: {serviceAccounts: true, files: keys, issuers: [{name: k8s, issuer: b, audience: c}]}`))
	if reflect.DeepEqual(pod, find[*apps.StatefulSet](t, other, "kvorum").Spec.Template.Spec) {
		t.Error("other issuers restart no node, so invalid ones go unnoticed until no node starts")
	}
	for _, issuer := range []string{"{name: a, issuer: b}", "{name: 'a:b', issuer: b, audience: c}", "{name: a, issuer: b, audience: c, keys_url: d}"} {
		if _, err := renderChart(load(t), parse(t, "tokens: {issuers: ["+issuer+"]}"), ""); err == nil {
			t.Errorf("%s is accepted", issuer)
		}
	}
}

func TestRequiredClaims(t *testing.T) {
	all := objects(t, parse(t, `tokens: {issuers: [{name: a, issuer: b, audience: c, require: {owner: "12345678", ref: [d, e]}}]}`))
	if file := find[*core.ConfigMap](t, all, "kvorum-nodes").Data["issuers.yaml"]; !strings.Contains(file, `owner: "12345678"`) {
		t.Errorf("the issuers are:\n%s", file)
	}
}

func TestEnvironment(t *testing.T) {
	const values = `env: [{name: HTTPS_PROXY, value: "http://proxy:3128"}, {name: B, valueFrom: {secretKeyRef: {name: c, key: d}}}]
root: root
backup: {url: "s3://b/p", s3CA: ca, schedule: "@daily", follow: true, verifySchedule: "@daily"}
`
	for _, more := range []string{"", "restore: {file: f}"} {
		for _, pod := range podsOf(objects(t, parse(t, values+more))) {
			for _, c := range slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers) {
				if !slices.Contains(c.Env, core.EnvVar{Name: "HTTPS_PROXY", Value: "http://proxy:3128"}) {
					t.Errorf("%s has the variables %v", c.Name, c.Env)
				}
			}
		}
	}
}

func TestMetadataAndSecurityContexts(t *testing.T) {
	values := parse(t, `
commonLabels: {team: a, app.kubernetes.io/component: ignored}
podLabels: {pod: "1"}
podAnnotations: {note: "a: b"}
serviceAnnotations: {balancer: internal}
monitoringLabels: {release: prometheus}
podSecurityContext: {runAsNonRoot: true}
securityContext: {readOnlyRootFilesystem: false}
restore: {file: monday.backup}`)
	maps.Copy(values, everything)
	all := objects(t, values)
	for _, o := range all {
		if _, claim := o.(*core.PersistentVolumeClaim); !claim && o.GetLabels()["team"] != "a" || o.GetLabels()["app.kubernetes.io/component"] == "ignored" {
			t.Errorf("%T %s has the labels %v", o, o.GetName(), o.GetLabels())
		}
		if o.GetNamespace() != "default" {
			t.Errorf("%T %s has the namespace %q", o, o.GetName(), o.GetNamespace())
		}
		if monitor := o.GetLabels()["app.kubernetes.io/component"] == "monitoring"; monitor != (o.GetLabels()["release"] == "prometheus") {
			t.Errorf("%T %s has the labels %v", o, o.GetName(), o.GetLabels())
		}
		if s, ok := o.(*core.Service); ok && (s.Spec.ClusterIP == "") != (s.Annotations["balancer"] == "internal") {
			t.Errorf("the Service %s has the annotations %v", s.Name, s.Annotations)
		}
	}
	for _, p := range podsOf(all) {
		c := p.Spec.Containers[0]
		if p.Labels["team"] != "a" || p.Labels["pod"] != "1" || p.Annotations["note"] != "a: b" {
			t.Errorf("%s has %v and %v", c.Name, p.Labels, p.Annotations)
		}
		if s := p.Spec.SecurityContext; s.RunAsUser != nil || s.FSGroup != nil || *c.SecurityContext.ReadOnlyRootFilesystem {
			t.Errorf("%s has %v and %v", c.Name, s, c.SecurityContext)
		}
	}
}

// The restore Jobs run wherever the nodes do, and make the volume that the StatefulSet expects.
func TestRestore(t *testing.T) {
	values := maps.Clone(everything)
	maps.Copy(values, parse(t, "{flags: [--cluster-token=t, --quota-bytes=1], restore: {file: 'a: b.backup', flags: [--until=7]}}"))
	all := objects(t, values)
	set := find[*apps.StatefulSet](t, all, "kvorum").Spec
	node := set.Template.Spec
	for _, name := range []string{"kvorum-verify", "kvorum-restore", "kvorum-restore-users"} {
		job := find[*batch.Job](t, all, name).Spec.Template.Spec
		placement := func(p core.PodSpec) []any {
			return []any{p.SecurityContext, p.Containers[0].SecurityContext, p.Containers[0].Image, p.ImagePullSecrets, p.NodeSelector, p.Tolerations}
		}
		if !reflect.DeepEqual(placement(job), placement(node)) {
			t.Errorf("%s has %v, the nodes have %v", name, placement(job), placement(node))
		}
	}
	peers := node.Containers[0].Args[0]
	want := []string{"restore", "/backups/a: b.backup", "--name=kvorum-0", "--data-dir=/data/kvorum", peers, "--cluster-token=t", "--until=7"}
	if got := find[*batch.Job](t, all, "kvorum-restore").Spec.Template.Spec.Containers[0].Args; !slices.Equal(got, want) {
		t.Errorf("the arguments are %q, want %q", got, want)
	}
	claim := find[*core.PersistentVolumeClaim](t, all, "data-kvorum-0")
	if !reflect.DeepEqual(claim.Spec, set.VolumeClaimTemplates[0].Spec) || !maps.Equal(claim.Labels, set.Selector.MatchLabels) {
		t.Errorf("the claim is %+v", claim)
	}
}

// With a user's certificate, the backup Job has no access to the cluster secret.
func TestBackupUser(t *testing.T) {
	values := parse(t, "{tls: {nodes: nodes, gateways: gateways}, backup: {schedule: '@daily', claim: backups, certificate: user}}")
	pod := find[*batch.CronJob](t, objects(t, values), "kvorum-backup").Spec.JobTemplate.Spec.Template.Spec
	checkPod(t, "backup", pod, func(name string) bool { return slices.Contains([]string{"backups", "nodes", "user"}, name) })
	if args := strings.Join(pod.Containers[0].Args, " "); strings.Contains(args, "--secret-file") || !strings.Contains(args, "--cert-file=/run/kvorum/user/") {
		t.Errorf("the arguments are %s", args)
	}
}

// The guide deletes the nodes' claims by all labels of the StatefulSet's selector: fewer could
// match the claim with the backups.
func TestGuideDeletesOnlyClaimsOfNodes(t *testing.T) {
	guide := must.ReadFile(t, "../../docs/install/kubernetes.md")
	commands := strings.Split(string(guide), "kubectl delete pvc --selector ")[1:]
	if len(commands) == 0 {
		t.Fatal("the guide deletes no claims")
	}
	want := find[*apps.StatefulSet](t, objects(t, nil), "kvorum").Spec.Selector.MatchLabels
	for _, command := range commands {
		selector, err := meta.ParseToLabelSelector(strings.Fields(command)[0])
		if err != nil || !maps.Equal(selector.MatchLabels, want) {
			t.Errorf("the selector is %v (%v), want %v", selector, err, want)
		}
	}
}
