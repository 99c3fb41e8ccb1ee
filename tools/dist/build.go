package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// services are the programs that run as services.
var services = []string{"kvorum-node", "kvorum-watch", "kvorum-etcd", "kvorum-console"}

// sources are the packages of the programs.
var sources = []string{
	"./tools/kvorum", "./services/node/cmd/kvorum-node", "./services/watch/cmd/kvorum-watch",
	"./services/etcd/cmd/kvorum-etcd", "./services/console/cmd/kvorum-console",
}

// prepare finds out the version, and has the programs write their manual pages and the
// completion of shells.
func prepare(work, version string) (*release, error) {
	r := &release{work: work, version: version, given: version != ""}
	top, err := command(".", nil, "go", "env", "GOMOD")
	if err != nil {
		return nil, err
	}
	r.root = filepath.Join(filepath.Dir(top), "../..")
	here := filepath.Join(work, "here")
	if err := r.compile(here, nil, "./tools/kvorum", "./tools/man"); err != nil {
		return nil, err
	}
	if !r.given {
		says, err := command(work, nil, filepath.Join(here, "kvorum"), "--version")
		if err != nil {
			return nil, err
		}
		r.version = strings.TrimPrefix(says, "kvorum ")
	}
	if r.time, err = commitTime(r.root); err != nil {
		return nil, err
	}
	epoch := []string{"SOURCE_DATE_EPOCH=" + strconv.FormatInt(r.time.Unix(), 10)}
	if _, err := command(work, epoch, filepath.Join(here, "man"), "--out", filepath.Join(work, "man")); err != nil {
		return nil, err
	}
	for _, shell := range []string{"bash", "zsh", "fish"} {
		script, err := command(work, nil, filepath.Join(here, "kvorum"), "completion", shell)
		if err != nil {
			return nil, err
		}
		if err := os.WriteFile(filepath.Join(work, "kvorum."+shell), []byte(script+"\n"), 0o644); err != nil {
			return nil, err
		}
	}
	return r, nil
}

// build makes the programs for a system.
func (r *release) build(t target) error {
	return r.compile(r.programs(t), []string{"GOOS=" + t.os, "GOARCH=" + t.arch}, sources...)
}

// programs is the folder with the programs for a system.
func (r *release) programs(t target) string { return filepath.Join(r.work, t.String()) }

func (r *release) compile(out string, environment []string, packages ...string) error {
	flags := "-s -w"
	if r.given {
		flags += " -X github.com/kvorum/kvorum/internal/svc.Version=" + r.version
	}
	args := append([]string{"build", "-buildvcs=auto", "-trimpath", "-tags", "grpcnotrace", "-ldflags", flags, "-o", out + "/"}, packages...)
	_, err := command(r.root, append([]string{"CGO_ENABLED=0", "GOWORK="}, environment...), "go", args...)
	return err
}

// commitTime is what packagers set, else the commit's, else that of the files in an
// archive, which git gives them.
func commitTime(root string) (time.Time, error) {
	epoch := os.Getenv("SOURCE_DATE_EPOCH")
	if epoch == "" {
		epoch, _ = command(root, nil, "git", "log", "-1", "--format=%ct") // an error: no clone
	}
	if epoch == "" {
		info, err := os.Stat(filepath.Join(root, "go.mod"))
		if err != nil {
			return time.Time{}, err
		}
		return info.ModTime().UTC().Truncate(time.Second), nil
	}
	seconds, err := strconv.ParseInt(epoch, 10, 64)
	if err != nil {
		return time.Time{}, fmt.Errorf("SOURCE_DATE_EPOCH: %w", err)
	}
	return time.Unix(seconds, 0).UTC(), nil
}

// command runs a program and returns what it prints, without the last line's end.
func command(dir string, environment []string, name string, args ...string) (string, error) {
	cmd := exec.Command(name, args...)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), environment...)
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w\n%s", cmd, err, stderr.String())
	}
	return strings.TrimSpace(string(out)), nil
}
