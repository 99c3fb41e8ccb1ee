package neighbours

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/kvorum/kvorum/tools/bench/internal/page"
	"github.com/kvorum/kvorum/tools/bench/internal/procs"
	"github.com/kvorum/kvorum/tools/bench/internal/stats"
)

// slowdownGoal is the factor by which a noisy client may raise the neighbour's p99. A higher p99 still meets the
// goal if it is below etcd's.
const slowdownGoal = 5

// impact is what a noisy client did to its neighbour on one system.
type impact struct {
	idle, p99 float64 // milliseconds
	lost      []string
	memory    []int64 // the peak of each server
	noisy     string  // how many actions were done and failed, a tab, and the errors
}

// impacts holds the results of a run. Its key is the name of a row and the name of a system.
type impacts map[[2]string]*impact

func (all impacts) of(m misbehaviour) (ours, etcd *impact) {
	return all[[2]string{m.name, "kvorum"}], all[[2]string{cmp.Or(m.like, m.name), "etcd"}]
}

// missed names the goals that Kvorum has missed. etcd is nil if it was not measured.
func (r *impact) missed(etcd *impact) (goals []string) {
	if len(r.lost) > 0 {
		goals = append(goals, "losses")
	}
	if r.p99 > slowdownGoal*r.idle && (etcd == nil || r.p99 >= etcd.p99) {
		goals = append(goals, "p99")
	}
	if slices.Max(r.memory) > memoryGoal {
		goals = append(goals, "memory")
	}
	return goals
}

func (all impacts) missedGoals() (missed []string) {
	for _, m := range misbehaviours {
		if ours, etcd := all.of(m); ours != nil && ours.missed(etcd) != nil {
			missed = append(missed, fmt.Sprintf("%s misses its goal for %s", m.name, strings.Join(ours.missed(etcd), " and ")))
		}
	}
	return missed
}

func (r *impact) cells() string {
	var memory []string
	for _, peak := range r.memory {
		memory = append(memory, fmt.Sprint(peak>>20))
	}
	actions, _, _ := strings.Cut(r.noisy, "\t")
	return strings.Join([]string{actions, cmp.Or(strings.Join(r.lost, ", "), "nothing"), stats.Short(r.idle), stats.Short(r.p99), strings.Join(memory, ", ")}, " | ")
}

func (all impacts) table() string {
	var w strings.Builder
	w.WriteString("| row | the noisy client | system | its actions | the neighbour lost | idle p99, ms | p99, ms | peak memory, MiB | goals missed |\n|---|---|---|---|---|---|---|---|---|\n")
	for _, m := range misbehaviours {
		ours, etcd := all.of(m)
		row := fmt.Sprintf("`%s` | %s", m.name, m.text)
		if ours != nil {
			fmt.Fprintf(&w, "| %s | Kvorum | %s | %s |\n", row, ours.cells(), cmp.Or(strings.Join(ours.missed(etcd), ", "), "none"))
			row = "|"
		}
		if etcd != nil && m.like == "" {
			fmt.Fprintf(&w, "| %s | etcd | %s | |\n", row, etcd.cells())
		}
	}
	return w.String()
}

// heading describes one run of the command, above its table.
type heading struct {
	began    time.Time
	versions []string
	failed   []string // the rows that gave no result, each with the reason
}

// save prints the table, and replaces the measured part of a page with it if there is a path.
func (all impacts) save(r heading, path string) error {
	text := fmt.Sprintf("- %s UTC, in %v: `%s`\n- %s\n- %s\n\n%s", r.began.UTC().Format("2006-01-02 15:04"), time.Since(r.began).Round(time.Second),
		"bench "+strings.Join(os.Args[1:], " "), procs.Machine(), strings.Join(r.versions, ", "), all.table())
	for _, failure := range r.failed {
		text += "\nNot measured: " + failure + "\n"
	}
	fmt.Print(text)
	if path == "" {
		return nil
	}
	return page.Replace(path, "Noisy neighbours", text)
}
