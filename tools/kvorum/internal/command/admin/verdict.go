package admin

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/kvorum/kvorum/internal/input/flaghelp"
	"github.com/kvorum/kvorum/internal/programs/diagnosis"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/command"
	"github.com/kvorum/kvorum/tools/kvorum/internal/term"
)

// printVerdict examines the cluster and prints the result. It returns the members' newer statuses.
func printVerdict(s *command.Session, ctx context.Context, c *client.Client, all []client.NodeStatus) []client.NodeStatus {
	e := gatherEvidence(s, ctx, c, all)
	fmt.Fprintln(s.Out, verdictText(diagnosis.Judge(e), s.Width))
	return e.Members
}

// gatherEvidence observes the cluster, and adds this client's certificate.
func gatherEvidence(s *command.Session, ctx context.Context, c *client.Client, all []client.NodeStatus) *diagnosis.Evidence {
	e := diagnosis.Observe(ctx, c, all)
	if s.Certs != nil {
		if first := s.Certs.FirstExpiry(); !first.Time.IsZero() {
			e.OwnCertificate = &kvpb.CertificateExpiry{TimeMillis: first.Time.UnixMilli(), File: first.File, Ca: first.CA}
		}
	}
	return e
}

// verdictText is the headline, and a paragraph for each finding. A link is never broken.
func verdictText(v diagnosis.Verdict, width int) string {
	wrap := func(indent, text string) string {
		lines := strings.TrimSpace(flaghelp.Wrap(strings.Join(strings.Fields(text), " "), max(width-len(indent), 1)))
		return indent + strings.ReplaceAll(lines, "\n", "\n"+indent) + "\n"
	}
	text := wrap("", v.Headline()+" "+v.Note)
	for i, f := range v.Findings {
		if i > 0 || len(v.Findings) > 1 && v.Findings[1].Level == v.Level { // else it is the headline
			text += "\n" + wrap("", f.Summary+":")
		}
		text += wrap("  ", f.Detail)
		if url := f.RunbookURL(); url != "" {
			text += "  " + url + "\n"
		}
	}
	return text
}

// latencyLines is a table of each member's sync time and round trips. It is empty if no node reports diagnostics.
func latencyLines(all []client.NodeStatus, width int) []string {
	cell := func(micros uint64) string {
		if micros == 0 {
			return "\t-"
		}
		return "\t" + diagnosis.Latency(time.Duration(micros)*time.Microsecond)
	}
	heading := "NODE\tSYNC"
	var rows []string
	for _, n := range all {
		heading += "\tTO " + n.Member.GetName()
		d := n.Status.GetDiagnostics()
		if d == nil {
			continue
		}
		medians := map[string]uint64{}
		for _, r := range d.GetRoundTrips() {
			medians[r.GetMember()] = r.GetMedianMicros()
		}
		row := n.Status.GetNode() + cell(d.GetSyncMicros())
		for _, to := range all {
			row += cell(medians[to.Member.GetName()])
		}
		rows = append(rows, row)
	}
	if len(rows) == 0 {
		return nil
	}
	return append([]string{""}, term.Align(term.Cells(heading, rows), width)...)
}
