package kubernetes

import (
	"context"
	"slices"
	"strings"
	"testing"

	helmapi "helm.sh/helm/v4/pkg/chart"
	helmcommon "helm.sh/helm/v4/pkg/chart/common"
	helm "helm.sh/helm/v4/pkg/engine"
	apps "k8s.io/api/apps/v1"
	batch "k8s.io/api/batch/v1"
	core "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// liveRelease is what a chart finds of an earlier installation: the data of its Secret, in base64.
type liveRelease struct {
	secret      map[string]any
	uninstalled bool
}

func (r *liveRelease) render(c helmapi.Charter, values helmcommon.Values) (map[string]string, error) {
	return helm.RenderWithClientProvider(c, values, r)
}

// GetClientFor implements helm.ClientProvider.
func (r *liveRelease) GetClientFor(_, kind string) (dynamic.NamespaceableResourceInterface, bool, error) {
	return liveObjects{secrets: kind == "Secret", data: r.secret}, true, nil
}

// liveObjects answers the chart's lookups of one kind. Only the Secret exists.
type liveObjects struct {
	dynamic.NamespaceableResourceInterface
	secrets bool
	data    map[string]any
}

func (o liveObjects) Namespace(string) dynamic.ResourceInterface { return o }

func (o liveObjects) Get(_ context.Context, name string, _ meta.GetOptions, _ ...string) (*unstructured.Unstructured, error) {
	if !o.secrets {
		return nil, apierrors.NewNotFound(schema.GroupResource{}, name)
	}
	return &unstructured.Unstructured{Object: map[string]any{"data": o.data}}, nil
}

func (liveObjects) List(context.Context, meta.ListOptions) (*unstructured.UnstructuredList, error) {
	return new(unstructured.UnstructuredList), nil
}

var (
	openRelease      = map[string]any{"cluster": "c2VjcmV0"}
	generatedRelease = map[string]any{"cluster": "c2VjcmV0", "password": "a2VwdA=="}
)

const clientCertificates = "tls: {nodes: a, gateways: b, clients: c}"

func TestWhoMayConnect(t *testing.T) {
	for name, c := range map[string]struct {
		values    string
		live      *liveRelease
		root      string // the Secret with which a Job enables authentication
		anonymous bool
	}{
		"new":                            {root: "kvorum"},
		"new, with a password":           {values: "root: own", root: "own"},
		"new, open":                      {values: "allowAnonymous: true", anonymous: true},
		"new, with certificates":         {values: clientCertificates},
		"generated":                      {live: &liveRelease{secret: generatedRelease}, root: "kvorum"},
		"generated, reinstalled":         {live: &liveRelease{secret: generatedRelease, uninstalled: true}, root: "kvorum"},
		"generated, with certificates":   {values: clientCertificates, live: &liveRelease{secret: generatedRelease}, root: "kvorum"},
		"earlier, stays open":            {values: "allowAnonymous: true", live: &liveRelease{secret: openRelease}, anonymous: true},
		"earlier, with a password":       {values: "root: own", live: &liveRelease{secret: openRelease}, root: "own"},
		"earlier, with its certificates": {values: clientCertificates, live: &liveRelease{secret: openRelease}},
	} {
		t.Run(name, func(t *testing.T) {
			all := decodeText(t, must.In(t).Get(renderRelease(load(t), parse(t, c.values), "", c.live)))
			root := ""
			for _, o := range all {
				if job, ok := o.(*batch.Job); ok {
					root = mountedSecret(job.Spec.Template.Spec, "/run/kvorum/root")
				}
			}
			must.Equal(t, root, c.root)
			password := string(find[*core.Secret](t, all, "kvorum").Data["password"])
			must.Equal(t, password != "", c.root == "kvorum")
			must.Equal(t, password == "kept", c.root == "kvorum" && c.live != nil)
			for program, pod := range map[string]core.PodTemplateSpec{
				"NODE": find[*apps.StatefulSet](t, all, "kvorum").Spec.Template, "ETCD": find[*apps.Deployment](t, all, "kvorum-etcd").Spec.Template,
			} {
				variable := core.EnvVar{Name: "KVORUM_" + program + "_ALLOW_ANONYMOUS", Value: "true"}
				must.Equal(t, slices.Contains(pod.Spec.Containers[0].Env, variable), c.anonymous)
			}
		})
	}
}

// The chart never enables authentication in a cluster whose clients may have no login.
func TestOpenReleaseMustChoose(t *testing.T) {
	for name, c := range map[string]struct {
		values string
		live   *liveRelease
	}{
		"upgrade":            {live: &liveRelease{secret: openRelease}},
		"reinstalled":        {live: &liveRelease{secret: openRelease, uninstalled: true}},
		"own cluster secret": {values: "secret: own"},
	} {
		if _, err := renderRelease(load(t), parse(t, c.values), "", c.live); err == nil || !strings.Contains(err.Error(), "upgrade with allowAnonymous=true first") {
			t.Errorf("%s: %v", name, err)
		}
	}
}
