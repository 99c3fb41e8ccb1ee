package main

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"
)

// slowdownGoal is how many times its idle p99 the neighbour's may be, unless it is below etcd's.
const slowdownGoal = 5

// impact is what a noisy client did to its neighbour on one system.
type impact struct {
	idle, p99 float64 // milliseconds
	lost      []string
	memory    []int64 // the peak of each server
	noisy     string  // how many actions were done and failed, a tab, and the errors
}

// impacts are by row and system.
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
	return strings.Join([]string{actions, cmp.Or(strings.Join(r.lost, ", "), "nothing"), short(r.idle), short(r.p99), strings.Join(memory, ", ")}, " | ")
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

// save prints the table, and replaces the measured part of a page with it if there is a path.
func (all impacts) save(rep *report, path string) error {
	text := fmt.Sprintf("- %s UTC, in %v: `%s`\n- %s\n- %s\n\n%s", rep.Date.UTC().Format("2006-01-02 15:04"), rep.Took.Round(time.Second),
		rep.Command, rep.Machine, strings.Join(rep.Versions, ", "), all.table())
	for _, failure := range rep.Failed {
		text += "\nNot measured: " + failure + "\n"
	}
	fmt.Print(text)
	if path == "" {
		return nil
	}
	page, err := os.ReadFile(path)
	if err != nil && !os.IsNotExist(err) {
		return err
	}
	introduction, _, _ := strings.Cut(string(page), measured)
	return os.WriteFile(path, []byte(cmp.Or(introduction, "# Noisy neighbours\n\n")+measured+"\n\n"+text), 0o644)
}
