package kubernetes

import (
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	monitoring "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1"
	helmcommon "helm.sh/helm/v4/pkg/chart/common"
	chartutil "helm.sh/helm/v4/pkg/chart/common/util"
	helmchart "helm.sh/helm/v4/pkg/chart/v2"
	"helm.sh/helm/v4/pkg/chart/v2/loader"
	helm "helm.sh/helm/v4/pkg/engine"
	apps "k8s.io/api/apps/v1"
	batch "k8s.io/api/batch/v1"
	core "k8s.io/api/core/v1"
	networking "k8s.io/api/networking/v1"
	policy "k8s.io/api/policy/v1"
	rbac "k8s.io/api/rbac/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

const chart = "../../deploy/kubernetes/chart"

func load(t *testing.T) *helmchart.Chart {
	t.Helper()
	c, err := loader.Load(chart)
	must.OK(t, err)
	return c
}

func parse(t *testing.T, values string) map[string]any {
	t.Helper()
	parsed, err := helmcommon.ReadValues([]byte(values))
	must.OK(t, err)
	return parsed
}

// renderChart returns the objects of the templates whose names end with suffix, in the order of their files.
func renderChart(c *helmchart.Chart, values map[string]any, suffix string) (string, error) {
	return renderRelease(c, values, suffix, nil)
}

// renderRelease is renderChart for a cluster that has a release already, if live is not nil.
func renderRelease(c *helmchart.Chart, values map[string]any, suffix string, live *liveRelease) (string, error) {
	release := helmcommon.ReleaseOptions{Name: "kvorum", Namespace: "default", IsInstall: true}
	render := helm.Render
	if live != nil {
		release.IsInstall, release.IsUpgrade, render = live.uninstalled, !live.uninstalled, live.render
	}
	all, err := chartutil.ToRenderValues(c, values, release, nil) // checks the schema
	if err != nil {
		return "", err
	}
	files, err := render(c, all)
	if err != nil {
		return "", err
	}
	var b strings.Builder
	for _, name := range slices.Sorted(maps.Keys(files)) {
		if text := strings.TrimSpace(files[name]); path.Ext(name) == ".yaml" && strings.HasSuffix(name, suffix) && text != "" {
			fmt.Fprintf(&b, "---\n%s\n", strings.TrimPrefix(text, "---\n"))
		}
	}
	return b.String(), nil
}

// kinds are the types that objects are decoded into.
var kinds = map[string]func() meta.Object{
	"apps/v1 StatefulSet":                      func() meta.Object { return new(apps.StatefulSet) },
	"apps/v1 Deployment":                       func() meta.Object { return new(apps.Deployment) },
	"batch/v1 Job":                             func() meta.Object { return new(batch.Job) },
	"batch/v1 CronJob":                         func() meta.Object { return new(batch.CronJob) },
	"monitoring.coreos.com/v1 PodMonitor":      func() meta.Object { return new(monitoring.PodMonitor) },
	"monitoring.coreos.com/v1 PrometheusRule":  func() meta.Object { return new(monitoring.PrometheusRule) },
	"networking.k8s.io/v1 NetworkPolicy":       func() meta.Object { return new(networking.NetworkPolicy) },
	"policy/v1 PodDisruptionBudget":            func() meta.Object { return new(policy.PodDisruptionBudget) },
	"rbac.authorization.k8s.io/v1 Role":        func() meta.Object { return new(rbac.Role) },
	"rbac.authorization.k8s.io/v1 RoleBinding": func() meta.Object { return new(rbac.RoleBinding) },
	"v1 ConfigMap":                             func() meta.Object { return new(core.ConfigMap) },
	"v1 PersistentVolumeClaim":                 func() meta.Object { return new(core.PersistentVolumeClaim) },
	"v1 Secret":                                func() meta.Object { return new(core.Secret) },
	"v1 Service":                               func() meta.Object { return new(core.Service) },
	"v1 ServiceAccount":                        func() meta.Object { return new(core.ServiceAccount) },
}

var separator = regexp.MustCompile(`(?m)^---\n`)

func objects(t *testing.T, values map[string]any) []meta.Object {
	t.Helper()
	return decode(t, load(t), values)
}

func decode(t *testing.T, c *helmchart.Chart, values map[string]any) []meta.Object {
	t.Helper()
	text, err := renderChart(c, values, "")
	must.OK(t, err)
	return decodeText(t, text)
}

// decodeText is strict: unknown and duplicate fields are errors.
func decodeText(t *testing.T, text string) []meta.Object {
	t.Helper()
	var all []meta.Object
	for _, doc := range separator.Split(text, -1)[1:] {
		var kind meta.TypeMeta
		if err := yaml.Unmarshal([]byte(doc), &kind); err != nil {
			t.Fatalf("%v in\n%s", err, doc)
		}
		make := kinds[kind.APIVersion+" "+kind.Kind]
		if make == nil {
			t.Fatalf("no type is known for %s %s in\n%s", kind.APIVersion, kind.Kind, doc)
		}
		o := make()
		if err := yaml.UnmarshalStrict([]byte(doc), o); err != nil {
			t.Fatalf("%v in\n%s", err, doc)
		}
		all = append(all, o)
	}
	return all
}

// find is the only object of a type with a name.
func find[T meta.Object](t *testing.T, all []meta.Object, name string) (found T) {
	t.Helper()
	for _, o := range all {
		if o, ok := o.(T); ok && o.GetName() == name {
			return o
		}
	}
	t.Fatalf("no %T is called %s", found, name)
	return found
}
