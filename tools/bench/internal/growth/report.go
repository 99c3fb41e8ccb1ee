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

// worstPeerRatio is the multiple of the peer's time above which a job is among the worst.
const worstPeerRatio = 3

// noiseSeconds is the time below which growth is not marked, because it varies too much.
const noiseSeconds = 0.002

type result struct {
	row
	ours [2]cost // at the two sizes
	peer cost    // at the larger size; zero without a peer
	err  error
}

// growthMax returns the goal for the result's growth.
func (r result) growthMax() float64 {
	limit := float64(constantGrowthMax)
	if r.linear {
		limit = linearGrowthMax
	}
	return max(limit, noiseSeconds/r.ours[0].cpuSeconds)
}

// worst returns the results that grow too much, or take much longer than their peer.
func worst(results []result) (kept []result) {
	for _, r := range results {
		small, large, peer := r.ours[0].cpuSeconds, r.ours[1].cpuSeconds, r.peer.cpuSeconds
		if exceeds(large/small, r.growthMax()) || (peer > 0 && exceeds(large/peer, worstPeerRatio)) {
			kept = append(kept, r)
		}
	}
	return kept
}

// exceeds compares a ratio as it is printed.
func exceeds(ratio, limit float64) bool { return ratio >= limit+0.05 }

// cells returns the result's figures. Those that miss a goal are bold.
func (r result) cells() []string {
	small, large := r.ours[0].cpuSeconds, r.ours[1].cpuSeconds
	expected := "1"
	if r.linear {
		expected = fmt.Sprint(factor)
	}
	peer, ratio := "", ""
	if r.peer.cpuSeconds > 0 {
		peer, ratio = milliseconds(r.peer.cpuSeconds), marked(large/r.peer.cpuSeconds, 1)
	}
	return []string{milliseconds(small), milliseconds(large), marked(large/small, r.growthMax()), expected, peer, ratio,
		fmt.Sprint(r.ours[1].clientBytes / 1e6), fmt.Sprint(r.ours[1].serverBytes / 1e6)}
}

func marked(ratio, limit float64) string {
	text := fmt.Sprintf("%.1f", ratio)
	if exceeds(ratio, limit) {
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
