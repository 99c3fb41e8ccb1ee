package admincmd

import (
	"context"
	"encoding/json"
	"os"

	"github.com/kvorum/kvorum/internal/admin/diagnosis"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
)

// TopCommand returns kvorum top.
func TopCommand() *subcommand.Command {
	fs := subcommand.FlagSet()
	once := fs.Bool("once", false, "print one report and exit; the default without a terminal")
	return &subcommand.Command{
		Name: "top", Summary: "monitor health and load live", Flags: fs,
		Example: "kvorum top\n" +
			"kvorum top --once -o json",
		Details: "Problems are listed first. Press q or Ctrl-C to quit.\n\n" +
			"  LAG            log entries that the member has not applied yet\n" +
			"  MEAN           mean latency; not shown for long polls\n" +
			"  ERRORS/S       includes results such as not_found\n" +
			"  CHANGES/S      estimated from a sample of the last ten seconds; requires read access to all keys\n" +
			"  SLOW CLIENTS   slow-consumer events, mostly of watchers, since the member started",
		Run: subcommand.Connected(func(ctx context.Context, s *subcommand.Session, c *client.Client, _ []string) error {
			judge := func(ctx context.Context, all []client.NodeStatus) diagnosis.Verdict {
				return diagnosis.Judge(gatherEvidence(s, ctx, c, all))
			}
			if !*once && s.Output == "" && s.Width > 0 && os.Getenv("TERM") != "dumb" {
				return topLive(ctx, c, judge, s.In, s.Out)
			}
			report, err := topOnce(ctx, c, judge)
			if err != nil {
				return err
			}
			if s.Output == "json" {
				return json.NewEncoder(s.Out).Encode(report)
			}
			var lines []string
			for _, l := range report.Lines(s.Width, 0) {
				lines = append(lines, l.Text)
			}
			return s.Print(nil, lines...)
		}),
	}
}
