package growth

import (
	"context"
	"fmt"
	"os"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"github.com/kvorum/kvorum/tools/bench/internal/procs"
)

const (
	// A job is repeated until it has run repetitionsMax times, or repeatTime has passed.
	repetitionsMax = 25
	repeatTime     = 200 * time.Millisecond
	// The servers are quiet when they use less than quietShare of a core. A row waits for that up to settleTimeout.
	quietShare    = 0.1
	settleTimeout = 10 * time.Second
	rowTimeout    = 2 * time.Minute
)

// cost is what a job has used.
type cost struct {
	cpuSeconds               float64 // of the client and the servers
	clientBytes, serverBytes int64
}

// measure runs a row, and returns the median of its repetitions' CPU times, and the peaks of memory.
func (s *site) measure(ctx context.Context, r row) (c cost, err error) {
	ctx, cancel := context.WithTimeout(ctx, rowTimeout)
	defer cancel()
	if r.stage == bulk && s.etcd != nil { // the history of such rows would add up to many times the size
		if err := s.runAll(ctx, compactAll); err != nil {
			return c, err
		}
	}
	var times []float64
	for began := time.Now(); len(times) == 0 || r.stage < bulk && len(times) < repetitionsMax && time.Since(began) < repeatTime; {
		one, err := s.repeat(ctx, r, len(times) == 0)
		if err != nil {
			return c, err
		}
		if len(times) == 0 {
			c = one
			if one.cpuSeconds < repeatTime.Seconds() && time.Since(began) < time.Second {
				began = time.Now() // the time of waiting for quiet servers does not count
			}
		}
		times = append(times, one.cpuSeconds)
	}
	slices.Sort(times)
	c.cpuSeconds = times[(len(times)-1)/2]
	return c, nil
}

// repeat runs a row's steps once, and checks the output. The first repetition begins and ends with quiet servers, so that it includes
// the job's work in the background and nothing else. Only it measures memory.
func (s *site) repeat(ctx context.Context, r row, first bool) (c cost, err error) {
	s.repetition++
	if err := s.runAll(ctx, r.before); err != nil {
		return c, err
	}
	job, err := s.expand(ctx, r.job)
	if err != nil {
		return c, err
	}
	want, err := s.expand(ctx, r.want)
	if err != nil {
		return c, err
	}
	var resident int64
	if first {
		debug.FreeOSMemory()
		s.settle(ctx)
		if err := procs.ResetPeakResident(append(s.servers.Pids(), os.Getpid())...); err != nil {
			return c, err
		}
		resident = procs.PeakResident(os.Getpid())
	}
	servers, own := s.servers.CPU(), procs.DriverCPU()
	output, err := s.run(ctx, job)
	c.cpuSeconds = procs.DriverCPU() - own
	if err != nil {
		return c, err
	}
	if first {
		s.settle(ctx)
	}
	servers = s.servers.CPU() - servers
	if first {
		c.clientBytes = procs.PeakResident(os.Getpid()) - resident
		for _, pid := range s.servers.Pids() {
			c.serverBytes = max(c.serverBytes, procs.PeakResident(pid))
		}
	}
	if program, ok := output.(finished); ok {
		c.cpuSeconds, c.clientBytes = program.cpuSeconds, program.peakBytes
	}
	c.cpuSeconds += servers
	return c, s.check(ctx, textOf(output), r.after, want)
}

// check runs the steps after a job, and fails unless the job or one of them has printed what is wanted.
func (s *site) check(ctx context.Context, output string, after steps, want string) error {
	s.previous = output
	for _, step := range after {
		if err := s.runAll(ctx, steps{step}); err != nil {
			return err
		}
		output += " " + s.previous
	}
	// With the spaces, a row can ask for a whole word.
	if !strings.Contains(" "+output+" ", want) {
		return fmt.Errorf("%q is not in the output: %s", want, excerpt(output))
	}
	return nil
}

// settle waits until the servers are quiet.
func (s *site) settle(ctx context.Context) { s.servers.Settle(ctx, quietShare, settleTimeout) }
