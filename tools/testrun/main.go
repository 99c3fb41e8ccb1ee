// Command testrun runs the tiers of tests that CONTRIBUTING.md describes. tests/run.sh builds and starts it:
//
//	sh tests/run.sh -list                             the phases, and the tier of each
//	sh tests/run.sh unit lint                         tiers
//	sh tests/run.sh -run TestLease tests/cluster      one phase, or a part of it
//	sh tests/run.sh -time 10m [PHASE...]              a search under load, with new seeds
//
// Every phase runs even if another has failed, and no process outlives its phase. The output ends with the
// durations of packages and phases, what was skipped or not reached, each failure with its evidence and the command that
// repeats it, and one command for all phases that have not passed.
//
// A test whose set-up has failed in tests/harness runs once more, alone. If it then passes, the summary
// lists it as flaky. Every other failure is final.
//
// The evidence is kept in a temporary directory, or in the one that KVORUM_TEST_RESULTS names.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/signal"
	"strconv"
	"syscall"
	"time"
)

// options are the flags.
type options struct {
	list         bool
	seed         uint64
	time         time.Duration
	slots, count int
	run, pkg     string
}

func main() {
	var o options
	flag.BoolVar(&o.list, "list", false, "print the phases and run nothing")
	flag.DurationVar(&o.time, "time", 0, "repeat the phases under load for this long, each round with the next seed")
	flag.IntVar(&o.slots, "slots", 0, fmt.Sprintf("about how many clusters run at a time (default %d, with -time %d)", ciSlots, stressSlots))
	flag.IntVar(&o.count, "count", 0, "run each Go test this often")
	flag.StringVar(&o.run, "run", "", "run only the Go tests that match this pattern")
	flag.StringVar(&o.pkg, "package", "", "run only the Go tests of this directory")
	seed := flag.String("seed", os.Getenv("KVORUM_TEST_SEED"), "0 draws a seed (default 1, with -time 0)")
	flag.Parse()

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGPIPE)
	err := o.setDefaults(*seed)
	if err == nil {
		err = run(ctx, o, flag.Args())
	}
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "testrun:", err)
		os.Exit(1)
	}
}

// setDefaults fixes the seed of the tiers, so that their result depends on the commit and not on chance.
func (o *options) setDefaults(seed string) (err error) {
	if o.time > 0 {
		seed, o.slots = cmp.Or(seed, "0"), cmp.Or(o.slots, stressSlots)
	}
	o.slots = cmp.Or(o.slots, ciSlots)
	if o.seed, err = strconv.ParseUint(cmp.Or(seed, "1"), 10, 64); err != nil {
		return fmt.Errorf("the seed: %w", err)
	}
	o.seed = cmp.Or(o.seed, 1+rand.Uint64N(1<<31))
	return nil
}

func run(ctx context.Context, o options, names []string) error {
	tests, err := findTests(".")
	if err != nil {
		return err
	}
	change := findChange(tests)
	all := allPhases(tests, change)
	selected, err := selectPhases(all, names)
	switch {
	case err != nil:
		return err
	case len(names) == 0 && o.time > 0:
		selected = searched(all, change)
	case len(names) == 0 && o.list:
		selected = all
	case len(names) == 0:
		return errors.New("name a tier or a phase; -list prints them")
	}
	if selected = narrow(selected, o); len(selected) == 0 {
		return errors.New("these phases have no such Go tests")
	}
	if o.list {
		for _, p := range selected {
			fmt.Printf("%-12s %-24s %s\n", p.tier, p.name, p.about)
		}
		return nil
	}
	r, err := newRunner(o, all, os.Stdout)
	if err != nil {
		return err
	}
	if o.time > 0 {
		r.search(ctx, selected)
	} else {
		r.schedule(ctx, selected)
	}
	return r.finish(ctx)
}
