package resources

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
	{"", "cgroup2", "memory.high"}, // above this limit, the kernel throttles the process
	{"memory", "cgroup", "memory.limit_in_bytes"},
}

// ContainerMemoryBytes returns the memory limit of this process's control groups: the lowest limit of its own group and its ancestors.
// It returns 0 if none has a limit, or none can be read. root is the root of the file system.
func ContainerMemoryBytes(root fs.FS) uint64 {
	groups, _ := fs.ReadFile(root, "proc/self/cgroup")
	mounts, _ := fs.ReadFile(root, "proc/self/mountinfo")
	least := uint64(noLimitBytes)
	for _, h := range hierarchies {
		for _, folder := range h.folders(string(groups), string(mounts)) {
			text, _ := fs.ReadFile(root, strings.TrimPrefix(path.Join(folder, h.file), "/"))
			if n, err := strconv.ParseUint(strings.TrimSpace(string(text)), 10, 64); err == nil { // fails for "max", or if the file is missing
				least = min(least, n)
			}
		}
	}
	return least % noLimitBytes
}

// MachineMemoryBytes returns the machine's memory according to /proc/meminfo, or 0 if that cannot be read.
func MachineMemoryBytes(root fs.FS) uint64 {
	text, _ := fs.ReadFile(root, "proc/meminfo")
	var kilobytes uint64
	if _, err := fmt.Sscanf(string(text), "MemTotal: %d kB", &kilobytes); err != nil {
		return 0
	}
	return kilobytes << 10
}

// noLimitBytes is the threshold at or above which a memory limit counts as no limit. Version 1 of control groups reports an
// unlimited group with an even larger number.
const noLimitBytes = 1 << 60

// folders returns the directories of the process's control group and of its ancestors, as far as they are mounted.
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
		// The mount shows the control groups below the path top. In a container, the process's group may be listed with its path
		// on the host, which is not below top. The group's directory is then the mount point itself.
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

// group finds the process's control group in the text of /proc/self/cgroup, whose lines are ID:CONTROLLERS:PATH.
func (h hierarchy) group(text string) (group string, found bool) {
	for line := range strings.Lines(text) {
		parts := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if len(parts) == 3 && slices.Contains(strings.Split(parts[1], ","), h.controller) {
			return path.Clean("/" + parts[2]), true
		}
	}
	return "", false
}

// mount parses a line of /proc/self/mountinfo. If the line mounts this hierarchy, it returns the group at the root of the mount,
// and the mount point.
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
