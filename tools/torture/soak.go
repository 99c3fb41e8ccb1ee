//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/kvorum/kvorum/tools/torture/internal/longlived"
	"github.com/kvorum/kvorum/tools/torture/internal/pki"
)

// soak is a run that ages one cluster under long-lived clients: see tools/torture/README.md.
type soak struct {
	*torture
	pki       *pki.PKI
	clients   *longlived.Group
	monitored []*monitored
	rotations int // of the CA
}

// run returns the verdict.
func (s *soak) run(ctx context.Context) error {
	ctx, s.abort = context.WithCancel(ctx)
	defer s.abort()
	s.clients = longlived.NewGroup(ctx, func(err error) { s.fail("%v", err) })
	if err := s.configure(); err != nil {
		return err
	}
	defer s.c.close()
	err := s.age(ctx)
	s.clients.Stop()
	if err == nil && ctx.Err() == nil {
		err = s.verify(ctx)
	}
	if err != nil && ctx.Err() == nil {
		s.fail("%v", err)
	}
	s.print()
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.failure
}

// age starts everything, and injects faults until the time is over.
func (s *soak) age(ctx context.Context) error {
	s.clients.Repeat("certificate renewal", renewalInterval, s.renewal())
	if err := s.c.start(ctx); err != nil {
		return fmt.Errorf("the cluster does not start: %w", err)
	}
	if err := s.startClients(ctx); err != nil {
		return fmt.Errorf("the clients do not start: %w", err)
	}
	for _, m := range s.monitored {
		s.clients.Repeat(m.name+" resources", sampleInterval, func(ctx context.Context) error { return s.sample(ctx, m) })
	}
	for deadline := time.Now().Add(s.time); time.Now().Before(deadline) && ctx.Err() == nil; {
		if err := s.inject(ctx); err != nil {
			return err
		}
	}
	return nil
}

// inject injects one fault, repairs it, and waits until every task has made progress again.
func (s *soak) inject(ctx context.Context) error {
	k := s.next()
	f, notes := s.newFault(ctx)
	f.hold(time.Second, 5*time.Second)
	if err := errors.Join(k.strike(f), s.c.heal()); err != nil {
		return fmt.Errorf("%s: %w", k.name, err)
	}
	repaired := time.Now()
	err := s.c.healthy(ctx)
	if err == nil {
		err = s.c.until(ctx, "progress", func() error { return s.clients.AdvancedSince(repaired) })
	}
	say("  %-16s %4.1f s until all tasks had advanced: %s", k.name, time.Since(repaired).Seconds(), strings.Join(notes(), "; "))
	return errors.Join(err, s.c.sameDigests())
}

// verify checks the idle cluster, its backup and the samples of the run.
func (s *soak) verify(ctx context.Context) error {
	if err := s.c.agree(ctx); err != nil {
		return err
	}
	status, err := s.c.admin.Status(ctx)
	if err != nil {
		return err
	}
	if status.Compacted == 0 || s.logged(scrubDone) == 0 || s.rotations == 0 {
		return fmt.Errorf("the cluster did not age: compacted up to %d, %d scrubs, %d CA rotations", status.Compacted, s.logged(scrubDone), s.rotations)
	}
	errs := []error{
		s.c.compareWithBackup(ctx),
		command(s.c.backup.Path, append([]string{"snapshot", "status"}, s.c.backupArgs(s.c.backupLocation())...)...), // verifies all bases
	}
	if !s.race { // the detector's memory grows by itself
		for _, m := range s.monitored {
			errs = append(errs, m.checkGrowth(s.time))
		}
	}
	return errors.Join(errs...)
}

const scrubDone = "the scrub is done"

// logged counts a message in the logs of all nodes.
func (s *soak) logged(message string) (n int) {
	for _, node := range s.c.present() {
		n += strings.Count(node.Log(), message)
	}
	return n
}

func (s *soak) print() {
	w := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "\ntask\tdone\terrors\tlongest stall")
	for _, p := range s.clients.Progress() {
		fmt.Fprintf(w, "%s\t%d\t%d\t%.1f s\n", p.Name, p.Done, p.Errors, p.LongestStall.Seconds())
	}
	fmt.Fprintln(w, "\nprocess\tresource\tbaselines\tpeak")
	for _, m := range s.monitored {
		m.print(w)
	}
	fmt.Fprintf(w, "\n%d CA rotations, %d scrubs, %d defragmentations, %d snapshots received\n",
		s.rotations, s.logged(scrubDone), s.logged("reclaimed disk space"), s.logged("received a snapshot"))
	w.Flush()
}
