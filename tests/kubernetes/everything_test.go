package kubernetes

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"
	apps "k8s.io/api/apps/v1"
	batch "k8s.io/api/batch/v1"
	"sigs.k8s.io/yaml"

	"github.com/kvorum/kvorum/libs/certs"
	"github.com/kvorum/kvorum/libs/certs/authority"
	"github.com/kvorum/kvorum/libs/client"
)

// All other command lines of the chart work, with TLS and users, and a backup comes back.
func TestEverything(t *testing.T) {
	t.Parallel()
	c := startController(t, everything)
	ctx := t.Context()
	ca := c.certificates()
	clients := c.secrets["kvorum-clients-tls"]
	cert := nats.ClientCert(filepath.Join(clients, "tls.crt"), filepath.Join(clients, "tls.key"))
	c.scale(3)
	c.ready(0)
	c.members(c.connect(ctx, nats.RootCAs(ca), cert))
	all := objects(t, everything)
	for _, o := range all {
		if job, ok := o.(*batch.Job); ok {
			c.finish(job.Name, job.Spec.Template.Spec)
		}
	}
	for _, name := range []string{"kvorum-watch", "kvorum-etcd", "kvorum-console"} {
		d := find[*apps.Deployment](t, all, name)
		p := c.run(name, d.Spec.Template.Spec)
		defer c.docker("rm", "--force", "--volumes", p.container)
		if probe := d.Spec.Template.Spec.Containers[0].ReadinessProbe; probe != nil {
			c.answers(p, probe.HTTPGet.Path)
		}
		if restarts := c.docker("inspect", "--format", "{{.RestartCount}}", p.container); restarts != "0" {
			c.log(p)
			t.Errorf("%s had to start again", name)
		}
	}

	root := nats.UserInfo("root", "of-this-test")
	cl := c.connect(ctx, nats.RootCAs(ca), cert, root)
	if _, err := cl.Put(ctx, "/saved", []byte("x")); err != nil {
		t.Fatal(err)
	}
	if _, err := cl.Sync(ctx, client.All()); err != nil {
		t.Errorf("the fan-out: %v", err)
	}
	c.finish("monday", find[*batch.CronJob](t, all, "kvorum-backup").Spec.JobTemplate.Spec.Template.Spec)
	c.scale(0)
	for i := range 3 {
		c.loseVolume(i)
	}
	c.finish("restore", restoreJob(t).Spec.Template.Spec)
	c.scale(3)
	c.ready(0)
	cl = c.connect(ctx, nats.RootCAs(ca), cert, root)
	c.members(cl)
	if kv, err := cl.Get(ctx, "/saved"); err != nil || string(kv.Value) != "x" {
		t.Errorf("what was saved is %v: %v", kv, err)
	}
}

// certificates makes what docs/kubernetes.md has kvorum cert make, and gives the CA's file.
func (c *controller) certificates() string {
	c.t.Helper()
	a, err := authority.Create(c.t.TempDir(), false)
	if err != nil {
		c.t.Fatal(err)
	}
	c.secrets["kvorum-root"] = c.folder(map[string]string{"password": "of-this-test"})
	for secret, r := range map[string]authority.Request{
		"kvorum-nodes-tls":   {Kind: certs.Node, Name: "kvorum", Hosts: []string{"kvorum" + domain, "*.kvorum-nodes" + domain}},
		"kvorum-etcd-tls":    {Kind: certs.Gateway, Name: "kvorum-etcd", Hosts: []string{"kvorum-etcd" + domain}},
		"kvorum-clients-tls": {Kind: certs.Gateway, Name: "kvorum-clients"},
	} {
		files, err := a.Issue(r, false)
		if err != nil {
			c.t.Fatal(err)
		}
		texts := map[string]string{}
		for name, path := range map[string]string{"tls.crt": files.Cert, "tls.key": files.Key, "ca.crt": files.CA} {
			text, err := os.ReadFile(path)
			if err != nil {
				c.t.Fatal(err)
			}
			texts[name] = string(text)
		}
		c.secrets[secret] = c.folder(texts)
	}
	return filepath.Join(c.secrets["kvorum-nodes-tls"], "ca.crt")
}

// restoreJob is that of deploy/kubernetes, which must have the StatefulSet's --peers.
func restoreJob(t *testing.T) *batch.Job {
	t.Helper()
	text, err := os.ReadFile("../../deploy/kubernetes/restore.yaml")
	if err != nil {
		t.Fatal(err)
	}
	docs := separator.Split(string(text), -1)
	job := new(batch.Job)
	if err := yaml.UnmarshalStrict([]byte(docs[len(docs)-1]), job); err != nil {
		t.Fatal(err)
	}
	return job
}

func TestRestoreJob(t *testing.T) {
	args := func(all []string) (peers string) {
		for _, a := range all {
			if strings.HasPrefix(a, "--peers=") {
				peers = a
			}
		}
		return peers
	}
	set := find[*apps.StatefulSet](t, objects(t, nil), "kvorum")
	want, got := args(set.Spec.Template.Spec.Containers[0].Args), args(restoreJob(t).Spec.Template.Spec.Containers[0].Args)
	if want == "" || got != want {
		t.Errorf("it has %s, the StatefulSet %s", got, want)
	}
}
