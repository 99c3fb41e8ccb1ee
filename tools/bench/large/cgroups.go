package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// cpuPeriod is the kernel's default period of a CPU quota, in microseconds.
const cpuPeriod = 100_000

// cgroups are the folders of a node's control groups of version 1, by controller.
type cgroups map[string]string

// add creates a group below that of this process, whose limits therefore still apply.
func (g cgroups) add(controller, name string) error {
	own, err := os.ReadFile("/proc/self/cgroup")
	if err != nil {
		return err
	}
	for line := range strings.Lines(string(own)) {
		if parts := strings.SplitN(strings.TrimSpace(line), ":", 3); len(parts) == 3 && slices.Contains(strings.Split(parts[1], ","), controller) {
			g[controller] = filepath.Join("/sys/fs/cgroup", controller, parts[2], name)
			return os.Mkdir(g[controller], 0o755)
		}
	}
	return fmt.Errorf("--cpus and --memory need control groups of version 1, and this machine has none for %s", controller)
}

// set writes a setting, such as cpu.cfs_quota_us, if the node has a group of its controller.
func (g cgroups) set(setting string, value int64) error {
	controller, _, _ := strings.Cut(setting, ".")
	if g[controller] == "" {
		return nil
	}
	return os.WriteFile(filepath.Join(g[controller], setting), fmt.Append(nil, value), 0o644)
}

// launch starts a program that is in the groups from its first instruction on, because a node reads its limits at once.
func (g cgroups) launch(cmd *exec.Cmd) error {
	for _, dir := range g {
		cmd.Args = append([]string{"/bin/sh", "-c", `echo $$ >"$0" && exec "$@"`, filepath.Join(dir, "cgroup.procs")}, cmd.Args...)
		cmd.Path = cmd.Args[0]
	}
	return cmd.Start()
}

// remove is called when the node has exited.
func (g cgroups) remove() (err error) {
	for _, dir := range g {
		err = errors.Join(err, os.Remove(dir))
	}
	return err
}
