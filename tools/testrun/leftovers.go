package main

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// killDescendants kills a step's process group. On Linux, it also kills the descendants that have left the
// group. They have inherited mark, a random environment variable that only this step was given.
func killDescendants(group int, mark string) {
	_ = syscall.Kill(-group, syscall.SIGKILL) // it may be empty
	// A process can fork while it is looked for, and one that hangs in the kernel never ends.
	for range 500 {
		pids := marked(mark)
		if len(pids) == 0 {
			return
		}
		for _, pid := range pids {
			_ = syscall.Kill(pid, syscall.SIGKILL) // it may have exited
		}
		time.Sleep(10 * time.Millisecond)
	}
}

func marked(mark string) (pids []int) {
	entries, _ := os.ReadDir("/proc")
	for _, entry := range entries {
		if pid, err := strconv.Atoi(entry.Name()); err == nil {
			if env, _ := os.ReadFile(filepath.Join("/proc", entry.Name(), "environ")); bytes.Contains(env, []byte(mark)) {
				pids = append(pids, pid)
			}
		}
	}
	return pids
}

// removeTree removes a directory, after unmounting what killed tests have left mounted in it.
func removeTree(dir string) error {
	mounts, _ := os.ReadFile("/proc/self/mounts")
	for _, line := range slices.Backward(strings.Split(string(mounts), "\n")) {
		_, point, _ := strings.Cut(line, " ")
		point, _, _ = strings.Cut(point, " ")
		if point = strings.ReplaceAll(point, `\040`, " "); dir != "" && within(point, dir) {
			if err := exec.Command("umount", "--lazy", point).Run(); err != nil {
				return err
			}
		}
	}
	return os.RemoveAll(dir)
}
