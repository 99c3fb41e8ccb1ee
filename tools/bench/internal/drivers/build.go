package drivers

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// Build makes the programs of all systems: ours in their own module, the others
// in this one, which names their versions.
func Build(ctx context.Context, dir string) (bin string, err error) {
	bin = filepath.Join(dir, "bin")
	for name, path := range map[string]string{
		"etcd": "go.etcd.io/etcd/server/v3", "etcdctl": "go.etcd.io/etcd/etcdctl/v3", "etcdutl": "go.etcd.io/etcd/etcdutl/v3",
		"nats-server": "github.com/nats-io/nats-server/v2",
	} {
		if err := goBuild(ctx, "", "", filepath.Join(bin, name), path); err != nil {
			return "", err
		}
	}
	return bin, BuildOurs(ctx, bin)
}

// BuildOurs makes our programs.
func BuildOurs(ctx context.Context, bin string) error {
	root, err := command(ctx, "", "go", "list", "-m", "-f", "{{.Dir}}", "github.com/kvorum/kvorum")
	if err != nil {
		return err
	}
	root = strings.TrimSpace(root)
	version, err := command(ctx, root, "git", "describe", "--tags", "--always", "--dirty")
	if err != nil {
		version = "dev" // not a clone
	}
	version = " -X github.com/kvorum/kvorum/internal/svc.Version=" + strings.TrimSpace(version)
	return goBuild(ctx, root, version, bin+"/", "-tags=grpcnotrace", "./services/node/cmd/kvorum-node", "./services/watch/cmd/kvorum-watch",
		"./services/etcd/cmd/kvorum-etcd", "./services/console/cmd/kvorum-console", "./tools/kvorum")
}

// goBuild runs go build. The arguments are further flags, and packages.
func goBuild(ctx context.Context, dir, ldflags, out string, args ...string) error {
	fmt.Fprintln(os.Stderr, "building", strings.Join(args, " "))
	_, err := command(ctx, dir, "go", slices.Concat([]string{"build", "-trimpath", "-ldflags", "-s -w" + ldflags, "-o", out}, args)...)
	return err
}

// Versions are what the programs in bin say of themselves. It leaves out those that are not there.
func Versions(ctx context.Context, bin string) (list []string, err error) {
	for _, p := range []string{"kvorum-node", "etcd", "nats-server"} {
		out, err := command(ctx, "", filepath.Join(bin, p), "--version")
		if errors.Is(err, os.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, err
		}
		first, _, _ := strings.Cut(out, "\n")
		list = append(list, strings.TrimSpace(first))
	}
	return list, nil
}

func command(ctx context.Context, dir, name string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Dir = dir
	var errs strings.Builder
	cmd.Stderr = &errs
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s %s: %w\n%s%s", name, strings.Join(args, " "), err, out, errs.String())
	}
	return string(out), nil
}
