package growth

import (
	"fmt"
	"strings"
)

// The most that a job's cost may grow from the smaller size to the larger one.
const (
	linearGrowthMax   = 15
	constantGrowthMax = 3
)

// noiseSeconds is the time below which growth is not marked, because it varies too much.
const noiseSeconds = 0.002

type result struct {
	row
	ours [2]cost // at the two sizes
	peer cost    // at the larger size; zero without a peer
	err  error
}

// cells returns the result's figures. Those that miss a goal are bold.
func (r result) cells() []string {
	small, large := r.ours[0].cpuSeconds, r.ours[1].cpuSeconds
	expected, limit := "1", float64(constantGrowthMax)
	if r.linear {
		expected, limit = fmt.Sprint(factor), linearGrowthMax
	}
	limit = max(limit, noiseSeconds/small)
	peer, ratio := "", ""
	if r.peer.cpuSeconds > 0 {
		peer, ratio = milliseconds(r.peer.cpuSeconds), marked(large/r.peer.cpuSeconds, 1)
	}
	return []string{milliseconds(small), milliseconds(large), marked(large/small, limit), expected, peer, ratio,
		fmt.Sprint(r.ours[1].clientBytes / 1e6), fmt.Sprint(r.ours[1].serverBytes / 1e6)}
}

func marked(ratio, limit float64) string {
	text := fmt.Sprintf("%.1f", ratio)
	if ratio >= limit+0.05 { // as it is printed
		return "**" + text + "**"
	}
	return text
}

func milliseconds(seconds float64) string {
	if seconds < 0.01 {
		return fmt.Sprintf("%.2f", 1000*seconds)
	}
	return fmt.Sprintf("%.0f", 1000*seconds)
}

// tables formats the results as a Markdown table for each group.
func tables(results []result) string {
	var b strings.Builder
	for i, r := range results {
		if i == 0 || r.group != results[i-1].group {
			fmt.Fprintf(&b, "\n## %s\n\n| job | small, ms | large, ms | growth | of the job | peer, ms | : peer | client, MB | server, MB |\n|---%s|\n",
				r.group, strings.Repeat("|--:", 8))
		}
		cells := []string{"**failed**"}
		if r.err == nil {
			cells = r.cells()
		}
		fmt.Fprintf(&b, "| `%s`%s | %s |\n", r.job, strings.TrimPrefix(r.name(), r.job), strings.Join(cells, " | "))
	}
	return b.String()
}
