package e2e

import (
	"archive/tar"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// engine is a Docker engine with a network for one test run.
type engine struct {
	t      *testing.T
	name   string // of the network, and the prefix of all images, containers and volumes
	subnet string // the first three octets
}

func startEngine(t *testing.T) *engine {
	t.Helper()
	e := &engine{t: t, name: fmt.Sprintf("kvorum-e2e-%d", os.Getpid())}
	var err error
	for range 20 { // 198.18.0.0/15 is reserved for tests; another run may use a part of it
		e.subnet = fmt.Sprintf("198.%d.%d", 18+rand.IntN(2), rand.IntN(256))
		if _, err = docker("network", "create", "--subnet", e.subnet+".0/24", "--gateway", e.host(), e.name); err == nil {
			break
		}
	}
	must.OK(t, err)
	t.Cleanup(func() {
		for volume := range strings.FieldsSeq(e.docker("volume", "ls", "--quiet", "--filter", "name="+e.name+"-")) {
			e.docker("volume", "rm", volume)
		}
		e.docker("network", "rm", e.name)
	})
	return e
}

// host is this machine's address in the network.
func (e *engine) host() string { return e.subnet + ".1" }

func docker(args ...string) (string, error) {
	out, err := exec.Command("docker", args...).CombinedOutput()
	if err != nil {
		err = fmt.Errorf("docker %s: %w\n%s", strings.Join(args, " "), err, out)
	}
	return strings.TrimSpace(string(out)), err
}

func (e *engine) docker(args ...string) string {
	e.t.Helper()
	out, err := docker(args...)
	if err != nil {
		e.t.Error(err)
	}
	return out
}

// image imports the programs in bin as an image like that of deploy/Dockerfile, and returns its name.
func (e *engine) image(t *testing.T, tag, bin string) string {
	t.Helper()
	name := e.name + ":" + tag
	r, w := io.Pipe()
	go func() { w.CloseWithError(writeImage(w, bin)) }()
	cmd := exec.Command("docker", "import", "--change", "ENV PATH=/", "--change", "USER 65532:65532", "-", name)
	cmd.Stdin = r
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
	t.Cleanup(func() { e.docker("rmi", "--force", name) })
	return name
}

// writeImage includes the mount points, because a new Docker volume takes their owner. In
// Kubernetes, fsGroup makes volumes writable.
func writeImage(w io.Writer, bin string) error {
	tw := tar.NewWriter(w)
	for _, dir := range []string{"data/", "tmp/", "backups/"} {
		if err := tw.WriteHeader(&tar.Header{Typeflag: tar.TypeDir, Name: dir, Mode: 0o755, Uid: 65532, Gid: 65532}); err != nil {
			return err
		}
	}
	programs, err := filepath.Glob(filepath.Join(bin, "kvorum*"))
	if err != nil {
		return err
	}
	for _, path := range programs {
		content, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		if err := tw.WriteHeader(&tar.Header{Typeflag: tar.TypeReg, Name: filepath.Base(path), Mode: 0o755, Size: int64(len(content))}); err != nil {
			return err
		}
		if _, err := tw.Write(content); err != nil {
			return err
		}
	}
	return tw.Close()
}
