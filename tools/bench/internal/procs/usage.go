package procs

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kvorum/kvorum/libs/shared/wait"
)

// Usage is what servers have used up to now, together; the memory is what they
// have now. The Node figures are of the node that has most.
type Usage struct {
	CPUSeconds    float64 `json:"cpuSeconds"`
	Written       int64   `json:"writtenBytes"`
	Switches      int64   `json:"contextSwitches"`
	Resident      int64   `json:"residentBytes"`
	Anonymous     int64   `json:"anonymousBytes"`
	NodeResident  int64   `json:"nodeResidentBytes"`
	NodeAnonymous int64   `json:"nodeAnonymousBytes"`
	// NodePeak is the most resident memory that any node has had since its start.
	NodePeak int64 `json:"nodePeakBytes"`
}

func (u Usage) Since(before Usage) Usage {
	u.CPUSeconds -= before.CPUSeconds
	u.Written -= before.Written
	u.Switches -= before.Switches
	return u
}

func (g *Group) Usage() (sum Usage) {
	sum.CPUSeconds, sum.Written = g.CPU(), g.Written()
	for _, p := range g.Procs {
		resident, anonymous := p.Memory()
		sum.Switches += switchesOf(p.Pid())
		sum.Resident += resident
		sum.Anonymous += anonymous
		if !p.Stateless {
			sum.NodeResident = max(sum.NodeResident, resident)
			sum.NodeAnonymous = max(sum.NodeAnonymous, anonymous)
			sum.NodePeak = max(sum.NodePeak, PeakResident(p.Pid()))
		}
	}
	return sum
}

// Pids returns the ids of the group's processes.
func (g *Group) Pids() (pids []int) {
	for _, p := range g.Procs {
		pids = append(pids, p.Pid())
	}
	return pids
}

// CPU returns the CPU time of all processes in seconds.
func (g *Group) CPU() (seconds float64) {
	for _, pid := range g.Pids() {
		seconds += CPUOf(pid)
	}
	return seconds
}

// Written returns the bytes that all processes have written to disks.
func (g *Group) Written() (bytes int64) {
	for _, pid := range g.Pids() {
		bytes += field(fmt.Sprintf("/proc/%d/io", pid), "write_bytes:", 1)
	}
	return bytes
}

// Syncs returns how often all nodes have synced their Raft logs. It is 0 if they have no metrics.
func (g *Group) Syncs(ctx context.Context) (syncs int64, err error) {
	for _, p := range g.Procs {
		if p.Metrics == "" {
			continue
		}
		text, err := Fetch(ctx, p.Metrics)
		if err != nil {
			return 0, err
		}
		syncs += numberIn(text, "etcd_disk_wal_fsync_duration_seconds_count ")
	}
	return syncs, nil
}

// Fetch returns the page that a server has at a URL.
func Fetch(ctx context.Context, url string) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", resp.Status, b)
	}
	return b, err
}

func (p *Proc) Memory() (resident, anonymous int64) {
	path := fmt.Sprintf("/proc/%d/smaps_rollup", p.Pid())
	return field(path, "Rss:", 1024), field(path, "Anonymous:", 1024)
}

// CPUOf is the CPU time of a process in seconds, 0 if it has ended. It asks the
// process's clock, to the nanosecond: /proc counts in hundredths of a second,
// which is too coarse for an idle server.
func CPUOf(pid int) float64 {
	const schedulerClock = 2 // CPUCLOCK_SCHED of clock_getcpuclockid(3)
	var t unix.Timespec
	if err := unix.ClockGettime(int32(^pid<<3|schedulerClock), &t); err != nil {
		return 0
	}
	return time.Duration(t.Nano()).Seconds()
}

// switchesOf is how often the threads of a process have made place for others, nearly always
// because they had nothing to do.
func switchesOf(pid int) (sum int64) {
	threads, _ := filepath.Glob("/proc/" + strconv.Itoa(pid) + "/task/*/status") // no error for this pattern
	for _, status := range threads {
		sum += field(status, "voluntary_ctxt_switches:", 1) + field(status, "nonvoluntary_ctxt_switches:", 1)
	}
	return sum
}

func DriverCPU() float64 { return CPUOf(os.Getpid()) }

// field is the number behind a name in a file of /proc, 0 where it is not there.
func field(path, name string, unit int64) int64 {
	b, _ := os.ReadFile(path)
	return numberIn(b, name) * unit
}

// numberIn returns the number in the line that begins with name, or 0.
func numberIn(text []byte, name string) int64 {
	for line := range strings.Lines(string(text)) {
		if rest, ok := strings.CutPrefix(line, name); ok {
			n, _ := strconv.ParseFloat(strings.Fields(rest)[0], 64) // large metrics have an exponent
			return int64(n)
		}
	}
	return 0
}

// DiskBytes is what a folder takes on the disk.
func DiskBytes(dir string) (sum int64) {
	_ = filepath.Walk(dir, func(_ string, info os.FileInfo, err error) error {
		if err == nil && info.Mode().IsRegular() {
			if st, ok := info.Sys().(*syscall.Stat_t); ok {
				sum += st.Blocks * 512
			}
		}
		return nil
	})
	return sum
}

// PeakMemory samples the anonymous memory of each process. The returned function ends the sampling and returns the
// peaks, in the order of pids.
func PeakMemory(ctx context.Context, every time.Duration, pids ...int) func() []int64 {
	ctx, cancel := context.WithCancel(ctx)
	peaks := make([]int64, len(pids))
	var sampling sync.WaitGroup
	sampling.Go(func() {
		for range wait.Every(ctx, every) {
			for i, pid := range pids {
				peaks[i] = max(peaks[i], field(fmt.Sprintf("/proc/%d/status", pid), "RssAnon:", 1024))
			}
		}
	})
	return func() []int64 { cancel(); sampling.Wait(); return peaks }
}

// PeakResident is the most resident memory that a process has had, including mapped files such as its program.
func PeakResident(pid int) int64 { return field(fmt.Sprintf("/proc/%d/status", pid), "VmHWM:", 1024) }

// Machine describes this one.
func Machine() string {
	b, _ := os.ReadFile("/proc/cpuinfo")
	model, cores := "", 0
	for line := range strings.Lines(string(b)) {
		if name, v, ok := strings.Cut(line, ":"); ok && strings.TrimSpace(name) == "model name" {
			model = strings.TrimSpace(v)
			cores++
		}
	}
	release, _ := os.ReadFile("/proc/sys/kernel/osrelease")
	return fmt.Sprintf("%d x %s, Linux %s, %.0f GiB", cores, model, strings.TrimSpace(string(release)), float64(field("/proc/meminfo", "MemTotal:", 1024))/(1<<30))
}

// ResetPeakResident lowers the PeakResident of processes to what they have now.
func ResetPeakResident(pids ...int) error {
	for _, pid := range pids {
		if err := os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", pid), []byte("5"), 0); err != nil {
			return err
		}
	}
	return nil
}
