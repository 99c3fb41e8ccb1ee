package cli

import (
	"context"
	"encoding/json"
	"os"

	"github.com/kvorum/kvorum/internal/programs/diagnosis"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/cli/internal/top"
)

func topCommand() *command {
	fs := flagSet()
	once := fs.Bool("once", false, "print one report and exit; the default without a terminal")
	return &command{
		name: "top", summary: "monitor health and load live", flags: fs,
		example: "kvorum top\n" +
			"kvorum top --once -o json",
		details: "Problems are listed first. Press q or Ctrl-C to quit.\n\n" +
			"  LAG            log entries that the member has not applied yet\n" +
			"  MEAN           mean latency; not shown for long polls\n" +
			"  ERRORS/S       includes results such as not_found\n" +
			"  CHANGES/S      estimated from a sample of the last ten seconds; requires read access to all keys\n" +
			"  SLOW CLIENTS   slow-consumer events, mostly of watchers, since the member started",
		run: connected(func(ctx context.Context, s *session, c *client.Client, _ []string) error {
			judge := func(ctx context.Context, all []client.NodeStatus) diagnosis.Verdict {
				return diagnosis.Judge(s.gatherEvidence(ctx, c, all))
			}
			if !*once && s.output == "" && s.width > 0 && os.Getenv("TERM") != "dumb" {
				return top.Live(ctx, c, judge, s.In, s.Out)
			}
			report, err := top.Once(ctx, c, judge)
			if err != nil {
				return err
			}
			if s.output == "json" {
				return json.NewEncoder(s.Out).Encode(report)
			}
			var lines []string
			for _, l := range report.Lines(s.width, 0) {
				lines = append(lines, l.Text)
			}
			return s.print(nil, lines...)
		}),
	}
}
