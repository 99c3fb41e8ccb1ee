package e2e

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"

	core "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
)

// prepare writes the pod's volumes, and two scripts: "start" runs its container, in new mount and
// UTS namespaces, and "exec" runs its arguments in that container. The root directory is like the
// image of deploy/Dockerfile, and the container's user cannot write to it.
func (k *kubelet) prepare(p *pod) error {
	c, root := p.Spec.Containers[0], filepath.Join(p.dir, "root")
	start := []string{"echo $$ >" + quote(p.dir+"/pid"), "hostname " + quote(p.Name), "cd " + quote(root), "mount -t proc proc proc"}
	mount := func(source, target string, readOnly bool) {
		options := "bind"
		if readOnly {
			options += ",ro"
		}
		start = append(start, "mount -o "+quote(options, source, root+target))
	}
	files := map[string][]byte{"etc/resolv.conf": []byte("nameserver " + host + "\n"), "etc/hosts": []byte("127.0.0.1 localhost\n"), "dev/null": nil}
	mount(os.DevNull, "/dev/null", false)
	var image string
	k.locked(func() { image = cmp.Or(k.images[c.Image], k.bin) })
	programs, err := filepath.Glob(filepath.Join(image, "kvorum*"))
	if err != nil {
		return err
	}
	for _, program := range programs {
		files[filepath.Base(program)] = nil
		mount(program, "/"+filepath.Base(program), true)
	}
	for _, m := range c.VolumeMounts {
		i := slices.IndexFunc(p.Spec.Volumes, func(v core.Volume) bool { return v.Name == m.Name })
		source, err := k.volume(p, p.Spec.Volumes[i])
		if err != nil {
			return err
		}
		start = append(start, "mkdir -p "+quote(root+m.MountPath))
		mount(source, m.MountPath, m.ReadOnly)
	}
	env, command := p.command()
	user := fmt.Sprintf("--setuid=%d --setgid=%d", *p.Spec.SecurityContext.RunAsUser, *p.Spec.SecurityContext.RunAsGroup)
	start = append(start, fmt.Sprintf(`exec env -i %s "$(command -v unshare)" --root=. %s %s`, quote(env...), user, quote(command...)))
	enter := fmt.Sprintf(`exec env -i %s "$(command -v nsenter)" --target="$(cat %s)" --net --mount --uts --root --wd %s "$@"`,
		quote(env...), quote(p.dir+"/pid"), user)
	scripts := map[string][]byte{"start": []byte(strings.Join(start, "\n")), "exec": []byte(enter)}
	return errors.Join(os.MkdirAll(root+"/proc", 0o755), writeFiles(root, files, 0o644, 0), writeFiles(p.dir, scripts, 0o644, 0))
}

// quote returns words for a shell.
func quote(words ...string) string {
	quoted := make([]string, len(words))
	for i, word := range words {
		quoted[i] = "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
	}
	return strings.Join(quoted, " ")
}

// command returns the container's environment, and its command line with the variables expanded.
func (p *pod) command() (env, command []string) {
	c := p.Spec.Containers[0]
	env = []string{"PATH=/", "KUBERNETES_SERVICE_HOST=" + host, "KUBERNETES_SERVICE_PORT=" + apiPort}
	var variables []string
	expand := func(s string) string { return strings.NewReplacer(variables...).Replace(s) }
	for _, v := range c.Env {
		value := expand(v.Value)
		if v.ValueFrom != nil {
			value = p.field(v.ValueFrom.FieldRef.FieldPath)
		}
		env, variables = append(env, v.Name+"="+value), append(variables, "$("+v.Name+")", value)
	}
	for _, a := range slices.Concat(c.Command, c.Args) {
		command = append(command, expand(a))
	}
	return env, command
}

// field implements the downward API.
func (p *pod) field(path string) string {
	if label, ok := strings.CutPrefix(path, "metadata.labels['"); ok {
		return p.Labels[strings.TrimSuffix(label, "']")]
	}
	return map[string]string{"metadata.name": p.Name, "metadata.namespace": p.Namespace}[path]
}

// dnsNames are the names that resolve to a pod. Unlike in Kubernetes, it need not be ready.
func (k *kubelet) dnsNames(p *pod) (names []string, err error) {
	var services core.ServiceList
	if err := k.call(p.deleted, http.MethodGet, k.path("services"), nil, &services); err != nil {
		return nil, err
	}
	for _, s := range services.Items {
		if len(s.Spec.Selector) == 0 || !labels.SelectorFromSet(s.Spec.Selector).Matches(labels.Set(p.Labels)) {
			continue
		}
		name := s.Name + "." + k.namespace + ".svc"
		names = append(names, name)
		if s.Name == p.Spec.Subdomain {
			names = append(names, p.Spec.Hostname+"."+name)
		}
	}
	return names, nil
}
