package latency

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// CheckBypass fails if a server has a connection to a relayed port that did not come from the relay. The processes in pids may
// connect to themselves, as a node does for its local routes.
func (r *Relay) CheckBypass(pids ...int) error {
	table, err := os.ReadFile("/proc/net/tcp")
	if err != nil {
		return err
	}
	const loopback, established = "0100007F:", "01" // little-endian
	type socket struct{ local, remote string }
	files, owners := openFiles(pids), map[socket]int{}
	for line := range strings.Lines(string(table)) {
		if f := strings.Fields(line); strings.HasPrefix(f[1], loopback) && strings.HasPrefix(f[2], loopback) && f[3] == established {
			owners[socket{f[1], f[2]}] = files["socket:["+f[9]+"]"]
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for s, pid := range owners {
		port, _ := strconv.ParseUint(strings.TrimPrefix(s.local, loopback), 16, 16)
		if r.listeners[int(port)] != nil && (pid == 0 || pid != owners[socket{s.remote, s.local}]) {
			return fmt.Errorf("a connection to port %d bypasses the relay", port)
		}
	}
	return nil
}

// openFiles maps the names of the processes' open files to their pids.
func openFiles(pids []int) map[string]int {
	files := map[string]int{}
	for _, pid := range pids {
		links, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid)) // no error for this pattern
		for _, link := range links {
			if name, err := os.Readlink(link); err == nil {
				files[name] = pid
			}
		}
	}
	return files
}
