package console

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kvorum/kvorum/internal/admin/diagnosis"
	"github.com/kvorum/kvorum/services/console/internal/display"
	"github.com/kvorum/kvorum/services/console/internal/health"
	"github.com/kvorum/kvorum/services/console/internal/page"
)

// overview is the start page, which shows the cluster's health.
type overview struct {
	Mood, Verdict string
	Note          string
	Findings      []diagnosis.Finding
	Exposures     []diagnosis.Exposure
	Members       []health.Member
	Fanouts       []health.Fanout
	Examined      bool // Fanouts is known
	Revision      int64
	Curves        []curve
	Since         time.Time // when the graphs begin, if they do not fill their width yet
	LoggedIn      bool
	Trouble       *page.Error // why the status is unavailable
}

func (s *server) overviewPage(v *page.Visit) error {
	samples, err := v.Sampler.All(v.Ctx)
	if err != nil {
		return err
	}
	now := samples[len(samples)-1]
	o := overview{Members: now.Members, Revision: now.Revision, Curves: curves(samples), Exposures: diagnosis.Exposures(now.Statuses)}
	if len(samples) < health.SamplesMax {
		o.Since, o.LoggedIn = samples[0].At, v.UserName != ""
	}
	show := func() error {
		v.Members = o.Members // the header must agree with the verdict, although a newer sample may have arrived
		return v.OK("overview", "Overview", o)
	}
	if now.Err != nil {
		if page.NeedsLogin(now.Err) {
			return now.Err
		}
		o.Mood, o.Verdict, o.Trouble = "bad", "No member is reachable.", page.ErrorOf(now.Err)
		return show()
	}
	report, ok := v.Sampler.Judge(v.Ctx, now, s.cfg.NATSCerts)
	if !ok {
		o.Verdict, o.Members = "Checking the cluster…", v.Sampler.Last().Members
		return show()
	}
	o.Verdict, o.Findings, o.Members = report.Headline(), report.Findings, report.Members
	o.Fanouts, o.Examined = report.Fanouts, true
	switch {
	case report.Level == diagnosis.Healthy:
		o.Mood, o.Note = "good", strings.TrimSpace(tolerance(max(diagnosis.SpareVoters(report.Statuses), 0))+" "+report.Note)
	case report.Level < diagnosis.Unavailable:
		o.Mood = "warn"
	default:
		o.Mood = "bad"
	}
	return show()
}

// curve is a graph of a number over time.
type curve struct {
	Name, Now, Most string
	Line, Area      string // points in a box of curveWidth and curveHeight
}

const (
	curveWidth  = 300
	curveHeight = 48
)

// curves draws the graphs from the differences between consecutive samples.
func curves(samples []health.Sample) []curve {
	var reads, writes, times []float64
	for i := 1; i < len(samples); i++ {
		var d health.RequestTotals
		for node, now := range samples[i].Served {
			before, known := samples[i-1].Served[node]
			if !known || now.Reads < before.Reads || now.Tries < before.Tries { // the node was down, or has restarted
				continue
			}
			d.Reads += now.Reads - before.Reads
			d.Writes += now.Writes - before.Writes
			d.Tries += now.Tries - before.Tries
			d.TryTimes += now.TryTimes - before.TryTimes
		}
		seconds := samples[i].At.Sub(samples[i-1].At).Seconds()
		reads = append(reads, float64(d.Reads)/seconds)
		writes = append(writes, float64(d.Writes)/seconds)
		times = append(times, float64(d.TryTimes)/float64(max(d.Tries, 1)))
	}
	rate := func(f float64) string {
		if f > 0 && f < 9.95 {
			return fmt.Sprintf("%.1f", f)
		}
		return display.Count(int64(f + 0.5))
	}
	return []curve{
		draw("Reads per second", reads, rate),
		draw("Writes per second", writes, rate),
		draw("Write latency", times, func(f float64) string { return brief(time.Duration(f)) }),
	}
}

// brief formats a duration with about two significant digits.
func brief(d time.Duration) string {
	for _, unit := range []struct {
		size time.Duration
		name string
	}{{time.Second, "s"}, {time.Millisecond, "ms"}, {time.Microsecond, "µs"}} {
		if f := float64(d) / float64(unit.size); f >= 9.95 {
			return fmt.Sprintf("%.0f\u2009%s", f, unit.name)
		} else if f >= 1 {
			return fmt.Sprintf("%.1f\u2009%s", f, unit.name)
		}
	}
	return "–"
}

// draw returns a graph of values, with the newest value at the right edge.
func draw(name string, values []float64, text func(float64) string) curve {
	c := curve{Name: name, Now: "–"}
	if len(values) == 0 {
		return c
	}
	most := slices.Max(values)
	c.Now = text(values[len(values)-1])
	if most > 0 {
		c.Most = text(most)
	}
	step := float64(curveWidth) / (health.SamplesMax - 2)
	left := curveWidth - step*float64(len(values)-1)
	var points strings.Builder
	for i, f := range values {
		height := 0.0
		if most > 0 {
			height = f / most * (curveHeight - 2)
		}
		fmt.Fprintf(&points, "%.1f,%.1f ", left+step*float64(i), curveHeight-1-height)
	}
	c.Line = strings.TrimSpace(points.String())
	c.Area = fmt.Sprintf("%.1f,%d %s %d,%d", left, curveHeight, c.Line, curveWidth, curveHeight)
	return c
}

// tolerance says how many failures a healthy cluster survives.
func tolerance(spare int) string {
	switch spare {
	case 0:
		return "The cluster cannot tolerate a failure."
	case 1:
		return "The cluster tolerates one failure."
	}
	return fmt.Sprintf("The cluster tolerates %d failures.", spare)
}
