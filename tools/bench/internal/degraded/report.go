package degraded

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kvorum/kvorum/tools/bench/internal/markdown"
	"github.com/kvorum/kvorum/tools/bench/internal/procs"
	"github.com/kvorum/kvorum/tools/bench/internal/stats"
)

var titles = map[string]string{kvorum: "Kvorum", gateway: "Kvorum, etcd's client", etcd: "etcd"}

// summaryRows make the short table.
var summaryRows = []struct{ name, text string }{
	{"link-all/0ms", "no fault"},
	{"link-leader/260ms", "a round trip of 260 ms to the leader"},
	{"disk-leader/400ms", "the leader's disk syncs in 400 ms"},
	{"cpu-leader/450ms", "the leader runs for a tenth of the time"},
	{"link-follower/100%", "a follower is cut off"},
	{"link-all/260ms", "a round trip of 260 ms between all nodes"},
	{"disk-all/1100ms", "every disk syncs in 1.1 s"},
	{"large-all/10Mbit", "10 Mbit/s between nodes, and a put of 1 MB every 4 s"},
}

type report struct {
	began    time.Time
	versions []string
	rows     []row
	results  map[measurement]*result
}

func (r *report) missed(row row, system string) []string {
	ours := r.results[measurement{row.name, system}]
	if ours == nil || system == etcd {
		return nil
	}
	return row.missed(ours, r.results[measurement{row.name, etcd}])
}

func (r *report) verdict() (err error) {
	for _, row := range r.rows {
		for _, system := range systems {
			if goals := r.missed(row, system); goals != nil {
				err = errors.Join(err, fmt.Errorf("%s on %s misses its goal for %s", row.name, system, strings.Join(goals, " and ")))
			}
		}
	}
	return err
}

// full returns the tables of all results.
func (r *report) full() string {
	var faults, commands string
	for _, row := range r.rows {
		name := "`" + row.name + "`"
		for _, system := range systems {
			res := r.results[measurement{row.name, system}]
			if res == nil {
				continue
			}
			megabytes, missed := stats.Short(float64(res.Bytes)/1e6), strings.Join(r.missed(row, system), ", ")
			switch {
			case row.transfer == nil:
				served := fmt.Sprintf("%.0f / %.0f / %.0f", res.Served[put], res.Served[get], res.Served[event])
				faults += line(name, titles[system], served, millis(res.Normal[:]...), millis(res.Medians[:]...), res.LeasesLost, res.LeaderChanges, megabytes, missed)
			case res.Failed:
				commands += line(name, titles[system], "fails", megabytes, missed)
			default:
				commands += line(name, titles[system], stats.Short(res.Took.Seconds()), megabytes, missed)
			}
			name = ""
		}
	}
	return table(faults, "fault", "system", "served, %", "normal medians, ms", "medians, ms", "leases lost", "leader changes", "MB between nodes", "goals missed") +
		table(commands, "command", "system", "time, s", "MB on the link", "goals missed") + r.caption()
}

// short returns the table of the performance page. It fails unless all of it was measured.
func (r *report) short() (string, error) {
	var lines string
	for _, row := range summaryRows {
		cells := []any{row.text}
		for _, system := range systems {
			res := r.results[measurement{row.name, system}]
			if res == nil {
				return "", fmt.Errorf("the short table needs %s on %s", row.name, system)
			}
			cell := fmt.Sprintf("%.0f%%, %s ms", slices.Min(res.Served[:]), millis(res.Medians[put], res.Medians[get]))
			if res.LeasesLost > 0 {
				cell += fmt.Sprintf(", %d of %d leases lost", res.LeasesLost, nodeCount)
			}
			cells = append(cells, cell)
		}
		lines += line(cells...)
	}
	return table(lines, "share served, and median put / get", titles[kvorum], titles[gateway], titles[etcd]) + r.caption(), nil
}

func (r *report) caption() string {
	return fmt.Sprintf("One run on %s. Machine: %s. Versions: %s.\n", r.began.UTC().Format(time.DateOnly), procs.Machine(), markdown.Versions(r.versions))
}

// save writes the pages whose paths are not empty.
func (r *report) save(pagePath, summary string) (err error) {
	if pagePath != "" {
		err = markdown.Replace(pagePath, "Slow links, disks and processors", r.full())
	}
	if err != nil || summary == "" {
		return err
	}
	text, err := r.short()
	if err != nil {
		return err
	}
	return markdown.ReplaceSection(summary, "degraded", text)
}

func millis(durations ...time.Duration) string {
	var texts []string
	for _, d := range durations {
		text := "fails"
		if d < deadline {
			text = stats.Short(d.Seconds() * 1000)
		}
		texts = append(texts, text)
	}
	return strings.Join(texts, " / ")
}

func line(cells ...any) string {
	return fmt.Sprintf(strings.Repeat("| %v ", len(cells))+"|\n", cells...)
}

// table puts a head above lines, if there are any.
func table(lines string, head ...any) string {
	if lines == "" {
		return ""
	}
	return line(head...) + strings.Repeat("|---", len(head)) + "|\n" + lines + "\n"
}
