// Package hostmem reads the memory limits of the container and the machine.
package hostmem

import (
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strconv"
	"strings"
)

// hierarchy locates a memory limit in one version of control groups.
type hierarchy struct{ controller, fstype, file string }

var hierarchies = []hierarchy{
	{"", "cgroup2", "memory.max"},
	{"", "cgroup2", "memory.high"}, // above it, the kernel throttles the process
	{"memory", "cgroup", "memory.limit_in_bytes"},
}

// ContainerBytes is how much memory the control groups of this process leave
// it: the least limit of its own group and of those around it, 0 where none has one
// or none can be read. root is the file system from / on.
func ContainerBytes(root fs.FS) uint64 {
	groups, _ := fs.ReadFile(root, "proc/self/cgroup")
	mounts, _ := fs.ReadFile(root, "proc/self/mountinfo")
	least := uint64(noLimitBytes)
	for _, h := range hierarchies {
		for _, folder := range h.folders(string(groups), string(mounts)) {
			text, _ := fs.ReadFile(root, strings.TrimPrefix(path.Join(folder, h.file), "/"))
			if n, err := strconv.ParseUint(strings.TrimSpace(string(text)), 10, 64); err == nil { // else "max", or no file
				least = min(least, n)
			}
		}
	}
	return least % noLimitBytes
}

// MachineBytes is what /proc/meminfo says, 0 where there is none.
func MachineBytes(root fs.FS) uint64 {
	text, _ := fs.ReadFile(root, "proc/meminfo")
	var kilobytes uint64
	if _, err := fmt.Sscanf(string(text), "MemTotal: %d kB", &kilobytes); err != nil {
		return 0
	}
	return kilobytes << 10
}

// noLimitBytes is below the number that version 1 has for no limit, the largest
// multiple of the page size.
const noLimitBytes = 1 << 60

// folders are those of the process's group and of the groups around it, as far as
// they are mounted.
func (h hierarchy) folders(groups, mounts string) (folders []string) {
	group, found := h.group(groups)
	if !found {
		return nil
	}
	for line := range strings.Lines(mounts) {
		top, point, found := h.mount(line)
		if !found {
			continue
		}
		// The mount shows the groups from top on; a container's own may be named
		// as the host sees it, and is then the top.
		inside, below := strings.CutPrefix(group, strings.TrimSuffix(top, "/"))
		if !below {
			inside = ""
		}
		dir := path.Join(point, inside)
		for ; dir != point; dir = path.Dir(dir) {
			folders = append(folders, dir)
		}
		folders = append(folders, point)
	}
	return folders
}

// group finds the process's group in /proc/self/cgroup, of lines ID:CONTROLLERS:PATH.
func (h hierarchy) group(text string) (group string, found bool) {
	for line := range strings.Lines(text) {
		parts := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if len(parts) == 3 && slices.Contains(strings.Split(parts[1], ","), h.controller) {
			return path.Clean("/" + parts[2]), true
		}
	}
	return "", false
}

// mount reads a line of /proc/self/mountinfo: which group the mount shows at which
// point, if it is one of this hierarchy.
func (h hierarchy) mount(line string) (top, point string, found bool) {
	place, kind, _ := strings.Cut(line, " - ")
	places, kinds := strings.Fields(place), strings.Fields(kind)
	if len(places) < 5 || len(kinds) < 3 || kinds[0] != h.fstype {
		return "", "", false
	}
	if h.controller != "" && !slices.Contains(strings.Split(kinds[2], ","), h.controller) {
		return "", "", false
	}
	return places[3], places[4], true
}
