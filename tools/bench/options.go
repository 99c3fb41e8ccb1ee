package main

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/kvorum/kvorum/tools/bench/internal/drivers"
	"github.com/kvorum/kvorum/tools/bench/internal/pattern"
)

type options struct {
	rows, systems           []string
	clients, watchers       []int
	sharings                []sharing
	baseline                string
	rates                   []int
	roundTrips              []time.Duration
	traces                  string
	time                    time.Duration
	repeat, rounds, aging   int
	keys, loadKeys          int
	holdKeys                int
	holdWatch, holdCold     bool
	valueBytes              int
	dir, bin, from, with    string
	json, markdown, charts  string
	goals                   string
	section, summary        string
	curves                  map[string]*[]int // their values, by name
	profiles                string
	profileRows             []string
	rowTimeout, loadTimeout time.Duration
	limit, quiet            time.Duration
}

// usual are the rows of a run that names none, with the systems that they are
// for. Together with the summary's sections and the latency rows they hold every goal, and they end in a bounded
// time. The rest of JetStream's rows says little and takes long. Those that are measured once are
// so in the first repeat only.
var usual = []usualRows{
	{rows: "limit-sync limit-request/1 limit-request/64 limit-request/256 limit-fanout/100 limit-fanout/1000 limit-fanout/10000"},
	{rows: "put/64 compare-and-put/64 get/64", systems: []string{"kvorum", "gateway", "gateway-inside", "nats-kv", "etcd", "js-always"}},
	{rows: "counter-put/64 counter-add/64", systems: []string{"stock", "etcd", "js-always"}},
	{rows: "put/64 put/256", systems: []string{"js-default"}},
	{rows: "put/1 put/256 get-serializable/64", systems: []string{"kvorum", "etcd", "js-always"}},
	{rows: "get/1 get/256 range-100/64 txn-4/64 watch-create/10000", systems: []string{"kvorum", "etcd"}},
	{rows: "watch-latency/1", systems: []string{"kvorum", "gateway-inside", "etcd", "js-always"}},
	{rows: "sustained-put/64 sustained-get/64 failover-replace", systems: []string{"kvorum", "etcd"}, once: true},
	{rows: "aged-*", systems: []string{"gateway-inside", "etcd"}, once: true},
	{rows: "idle idle-nodes lease-* sustained-put-4k/64 keys-*", systems: []string{"kvorum", "etcd"}, once: true},
	// JetStream stops at 1000 watchers by default.
	{rows: "watch-max/1000 watch-max/10000 watch-latency/10000 watch-create/100000", systems: []string{"kvorum", "etcd"}, once: true},
	{rows: "watch-max/1000", systems: []string{"nats-kv"}, once: true},
	{rows: "watch-max/100", systems: []string{"kvorum", "etcd", "js-always"}, once: true},
	{rows: "scale-direct/100000", systems: []string{"kvorum"}, once: true},
}

type usualRows struct {
	rows    string
	systems []string // nil for all
	once    bool
}

func flags(args []string) (o options, err error) {
	f := pflag.NewFlagSet("bench", pflag.ContinueOnError)
	f.StringSliceVar(&o.rows, "rows", nil, "rows to measure, as patterns: 'put/*', get/64, 'watch-*', '*'; a usual choice if empty")
	f.StringSliceVar(&o.systems, "systems", drivers.Names, "systems to compare; stock is Kvorum with plain nats.go, gateway and gateway-inside with etcd's client, kvorum-zones with a fan-out per zone")
	f.IntSliceVar(&o.clients, "clients", []int{1, 16, 64, 256}, "clients of the closed loops")
	sharings := f.StringSlice("connections", []string{"1/1", "3/3", "12/12", "64/8", "64/64", "1000/1000"}, "CALLERS/CONNECTIONS of the connections rows")
	f.IntSliceVar(&o.watchers, "watchers", []int{1, 100, 1000, 10_000, 100_000}, "watchers of the watch rows")
	f.IntSliceVar(&o.rates, "rates", []int{100, 300, 1000, 3000, 10_000}, "requests per second of the latency and OP-rate rows")
	f.DurationSliceVar(&o.roundTrips, "round-trips", []time.Duration{500 * time.Microsecond, 2 * time.Millisecond, 30 * time.Millisecond}, "round trips between servers in the latency rows")
	f.StringVar(&o.traces, "traces", "", "folder for execution traces of our nodes in the latency rows, for go tool trace; tracing slows them down")
	f.DurationVar(&o.time, "time", 3*time.Second, "time of each measurement")
	f.IntVar(&o.repeat, "repeat", 3, "repeats of everything, systems in turn")
	f.IntVar(&o.rounds, "rounds", 1, "measurements of each row in a repeat; with several, all clusters run side by side and take turns")
	f.DurationVar(&o.limit, "limit", 0, "begin no repeat that would not end in this time; 0: no limit")
	f.DurationVar(&o.quiet, "quiet", 3*time.Second, "time for the background work of a fill to end before anything is measured")
	f.IntVar(&o.keys, "keys", 100_000, "keys that the loops write and read")
	f.IntVar(&o.aging, "aging", 2, "rounds of overwrites and deletions, followed by a compaction, before the rows that share a cluster")
	f.IntVar(&o.loadKeys, "load-keys", 1_000_000, "keys of the keys row")
	f.IntVar(&o.holdKeys, "hold-keys", 100_000, "keys of the hold rows; a lease of Kvorum takes no more than the default")
	f.BoolVar(&o.holdWatch, "hold-watch", false, "in the hold rows, also measure watchers of the writers' keys")
	f.BoolVar(&o.holdCold, "hold-cold", false, "in the hold rows, evict the servers' files from the page cache first; needs Linux 6.5 and CAP_SYS_NICE")
	f.IntVar(&o.valueBytes, "value-bytes", 256, "size of a value")
	f.DurationVar(&o.rowTimeout, "row-timeout", 2*time.Minute, "bound for a row besides its measurement")
	f.DurationVar(&o.loadTimeout, "load-timeout", 20*time.Minute, "bound for the keys row")
	f.StringVar(&o.dir, "dir", "", "folder for the data; a temporary one if empty")
	f.StringVar(&o.bin, "bin", "", "folder with the servers' programs; built if empty")
	f.StringVar(&o.baseline, "baseline", "", "folder with another version of Kvorum's programs, or "+previousRelease+" for the newest release; it is measured too, as SYSTEM"+baselineSuffix)
	f.StringVar(&o.json, "json", "", "file for all measurements as JSON")
	f.StringVar(&o.markdown, "markdown", "", "page to write the report into; what is written above it by hand stays")
	f.StringVar(&o.goals, "goals", "", "with --markdown: a separate page for the goals")
	f.StringVar(&o.section, "section", "", "section of the summary whose rows replace the usual choice: "+sectionNames())
	f.StringVar(&o.summary, "summary", "", "with --section: the page in which to replace that section's chart and table")
	f.StringVar(&o.charts, "charts", "", "folder for the charts of the curve and latency rows, as curves-NAME.svg and latency-NAME.svg")
	o.curves = map[string]*[]int{}
	for _, c := range curves {
		o.curves[c.name] = f.IntSlice("curve-"+c.name, c.values, "values of the rows curve-"+c.name)
	}
	f.StringVar(&o.from, "from", "", "measure nothing and show the measurements of this JSON file")
	f.StringVar(&o.with, "with", "", "JSON file of an earlier run, whose other rows are shown beside those of this one")
	f.StringVar(&o.profiles, "profiles", "", "folder for CPU profiles of our processes, for go tool pprof, from another run of the row that does not count")
	f.StringSliceVar(&o.profileRows, "profile-rows", []string{"*"}, "rows to profile, of those that are measured")
	if err := f.Parse(args); err != nil {
		return o, err
	}
	if f.NArg() > 0 {
		return o, fmt.Errorf("arguments that are no flags: %s", strings.Join(f.Args(), " "))
	}
	o.sharings, err = parseSharings(*sharings)
	if err != nil {
		return o, err
	}
	return o, errors.Join(o.check(), checkBaseline(o.baseline))
}

// check says what makes no sense, before anything is built or started.
func (o options) check() error {
	for _, n := range slices.Concat(o.clients, o.watchers) {
		if n < 1 || n > 1_000_000 {
			return fmt.Errorf("%d clients or watchers: must be from 1 to 1,000,000", n)
		}
	}
	for _, n := range o.clients {
		if n >= drivers.ClientsMax {
			return fmt.Errorf("%d clients: must be fewer than %d", n, drivers.ClientsMax)
		}
	}
	if slices.ContainsFunc(o.rates, func(n int) bool { return n < 1 || n > 1_000_000 }) {
		return fmt.Errorf("--rates %v: must be from 1 to 1,000,000", o.rates)
	}
	if slices.ContainsFunc(o.roundTrips, func(d time.Duration) bool { return d < 0 || d > 100*time.Millisecond }) {
		return fmt.Errorf("--round-trips %v: must be from 0 to 100ms", o.roundTrips)
	}
	for _, c := range curves {
		for _, n := range *o.curves[c.name] {
			if n < c.least || n > c.most {
				return fmt.Errorf("--curve-%s %d: must be from %d to %d", c.name, n, c.least, c.most)
			}
		}
	}
	switch {
	case o.time <= 0:
		return fmt.Errorf("--time %v: must be positive", o.time)
	case o.repeat < 1:
		return fmt.Errorf("--repeat %d: must be at least 1", o.repeat)
	case o.rounds < 1:
		return fmt.Errorf("--rounds %d: must be at least 1", o.rounds)
	case o.aging < 0:
		return fmt.Errorf("--aging %d: must not be negative", o.aging)
	case o.keys < fillBatch:
		return fmt.Errorf("--keys %d: must be at least %d, for the ranges", o.keys, fillBatch)
	case o.holdKeys < 1:
		return fmt.Errorf("--hold-keys %d: must be at least 1", o.holdKeys)
	case o.loadKeys < fillBatch:
		return fmt.Errorf("--load-keys %d: must be at least %d", o.loadKeys, fillBatch)
	case o.valueBytes < 8 || o.valueBytes > 15_000:
		return fmt.Errorf("--value-bytes %d: must be from 8, which a time takes, to 15000, of which 100 fit in a transaction", o.valueBytes)
	case o.section != "" && sectionNamed(o.section) == nil:
		return fmt.Errorf("--section %s: must be one of %s", o.section, sectionNames())
	case o.summary != "" && o.section == "":
		return errors.New("--summary needs --section")
	case len(o.systems) == 0:
		return errors.New("--systems is empty")
	}
	for _, name := range o.systems {
		if _, err := drivers.New(name, ""); err != nil {
			return err
		}
	}
	return errors.Join(o.checkPatterns("--rows", o.rows), o.checkPatterns("--profile-rows", o.profileRows))
}

// checkPatterns refuses patterns that no row matches.
func (o options) checkPatterns(flag string, patterns []string) error {
	all := o.names()
	for _, p := range patterns {
		if err := pattern.Check(p); err != nil {
			return fmt.Errorf("%s %s: %w", flag, p, err)
		}
		if !slices.ContainsFunc(all, func(name string) bool { return pattern.Matches(p, name) }) {
			return fmt.Errorf("%s %s matches no row; with these --clients, --watchers and --load-keys there are %s", flag, p, strings.Join(all, " "))
		}
	}
	return nil
}

// names are the names of all rows that there are.
func (o options) names() (names []string) {
	for _, l := range limitRows(o.clients, o.watchers, o.sharings) {
		names = append(names, l.name)
	}
	for _, r := range rowsOf(o) {
		names = append(names, r.name)
	}
	return names
}

// wanted tells whether a row is to be measured on a system in a repeat, from 0.
func (o options) wanted(row, system string, repeat int) bool {
	if o.rows != nil {
		return pattern.MatchesAny(o.rows, row)
	}
	choice := usual
	if o.section != "" {
		choice = sectionNamed(o.section).rows
	}
	return slices.ContainsFunc(choice, func(u usualRows) bool {
		return pattern.MatchesAny(strings.Fields(u.rows), row) && (u.systems == nil || slices.Contains(u.systems, system)) && (repeat == 0 || !u.once)
	})
}
