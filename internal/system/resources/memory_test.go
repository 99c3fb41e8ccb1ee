package resources

import (
	"os"
	"path/filepath"
	"testing"
	"testing/fstest"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// What real kernels and container engines show, and the limit that holds.
func TestContainerMemory(t *testing.T) {
	const v2 = "30 23 0:26 / /sys/fs/cgroup rw,nosuid shared:4 - cgroup2 cgroup2 rw,nsdelegate\n"
	for _, tt := range []struct {
		name  string
		files map[string]string // below /sys/fs/cgroup, but for cgroup and mountinfo
		want  uint64
	}{
		{"version 2 in a container", map[string]string{"cgroup": "0::/\n", "mountinfo": v2, "memory.max": "268435456\n"}, 256 << 20},
		{"version 2 on the host, a limit around it", map[string]string{"cgroup": "0::/system.slice/kvorum.service\n", "mountinfo": v2,
			"system.slice/kvorum.service/memory.max": "max\n", "system.slice/memory.max": "1073741824\n"}, 1 << 30},
		{"the least one counts", map[string]string{"cgroup": "0::/a/b/c\n", "mountinfo": v2,
			"a/b/c/memory.max": "300\n", "a/b/memory.max": "200\n", "a/memory.max": "400\n"}, 200},
		{"memory.high below memory.max", map[string]string{"cgroup": "0::/a\n", "mountinfo": v2, "a/memory.max": "300\n", "a/memory.high": "200\n"}, 200},
		{"memory.max below memory.high", map[string]string{"cgroup": "0::/a\n", "mountinfo": v2, "a/memory.max": "300\n", "a/memory.high": "max\n"}, 300},
		{"of another group", map[string]string{"cgroup": "0::/a\n", "mountinfo": v2, "a/memory.max": "max\n", "b/memory.max": "100\n"}, 0},
		{"version 2 without limit", map[string]string{"cgroup": "0::/\n", "mountinfo": v2}, 0},
		{"version 1 with Docker", map[string]string{"cgroup": "9:name=systemd:/docker/1f\n4:cpu,memory:/docker/1f\n0::/\n",
			"mountinfo": "35 31 0:32 /docker/1f /sys/fs/cgroup/memory ro - cgroup cgroup rw,cpu,memory\n", "memory/memory.limit_in_bytes": "134217728\n"}, 128 << 20},
		{"version 1 on the host", map[string]string{"cgroup": "4:memory:/user/me\n", "mountinfo": "35 31 0:32 / /sys/fs/cgroup/memory rw - cgroup cgroup rw,memory\n",
			"memory/memory.limit_in_bytes": "9223372036854771712\n", "memory/user/me/memory.limit_in_bytes": "9223372036854771712\n"}, 0},
		{"version 1, its group named as the host does", map[string]string{"cgroup": "4:memory:/../../docker/1f\n",
			"mountinfo": "35 31 0:32 /elsewhere /sys/fs/cgroup/memory ro - cgroup cgroup rw,memory\n", "memory/memory.limit_in_bytes": "100\n"}, 100},
		{"no control groups", nil, 0},
	} {
		root := t.TempDir()
		for name, text := range tt.files {
			path := filepath.Join(root, "sys/fs/cgroup", name)
			if name == "cgroup" || name == "mountinfo" {
				path = filepath.Join(root, "proc/self", name)
			}
			must.OK(t, os.MkdirAll(filepath.Dir(path), 0o700))
			must.WriteFile(t, path, text)
		}
		if got := ContainerMemoryBytes(os.DirFS(root)); got != tt.want {
			t.Errorf("%s: %d, want %d", tt.name, got, tt.want)
		}
	}
}

func TestMachineMemory(t *testing.T) {
	for text, want := range map[string]uint64{
		"MemTotal:       24563412 kB\nMemFree:        20812344 kB\n": 24563412 << 10,
		"": 0,
	} {
		if got := MachineMemoryBytes(fstest.MapFS{"proc/meminfo": {Data: []byte(text)}}); got != want {
			t.Errorf("%q: %d, want %d", text, got, want)
		}
	}
	if got := MachineMemoryBytes(fstest.MapFS{}); got != 0 {
		t.Errorf("without /proc/meminfo: %d, want 0", got)
	}
}
