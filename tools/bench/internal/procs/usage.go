package procs

import (
	"context"
	"fmt"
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
	for _, p := range g.Procs {
		cpu, written, resident, anonymous := p.Usage()
		sum.CPUSeconds += cpu
		sum.Written += written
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

func (p *Proc) Usage() (cpuSeconds float64, written, resident, anonymous int64) {
	pid := p.Pid()
	dir := "/proc/" + strconv.Itoa(pid)
	return CPUOf(pid), field(dir+"/io", "write_bytes:", 1),
		field(dir+"/smaps_rollup", "Rss:", 1024), field(dir+"/smaps_rollup", "Anonymous:", 1024)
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
	for line := range strings.Lines(string(b)) {
		if rest, ok := strings.CutPrefix(line, name); ok {
			n, _ := strconv.ParseInt(strings.Fields(rest)[0], 10, 64)
			return n * unit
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
