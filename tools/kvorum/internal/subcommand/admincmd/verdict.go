package admincmd

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/kvorum/kvorum/internal/admin/diagnosis"
	"github.com/kvorum/kvorum/internal/input"
	"github.com/kvorum/kvorum/libs/api/kvjson"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
	"github.com/kvorum/kvorum/tools/kvorum/internal/term"
)

// printVerdict prints the whole verdict on a terminal. In a pipe or with JSON output, it prints only the findings, to stderr.
func printVerdict(s *subcommand.Session, v diagnosis.Verdict) {
	if s.Width > 0 && s.Output != "json" {
		fmt.Fprintln(s.Out, verdictText(v, s.Width))
		return
	}
	for _, f := range v.Findings {
		s.Logf("%s: %s. %s %s", f.Level, f.Summary, f.Detail, f.RunbookURL())
	}
}

type findingJSON struct {
	Level   string `json:"level"`
	Summary string `json:"summary"`
	Detail  string `json:"detail"`
	Runbook string `json:"runbook,omitempty"`
}

// printWithVerdict prints a member's status as a line of JSON that includes the verdict. The verdict has no line of its own,
// because programs treat each line as a member.
func printWithVerdict(s *subcommand.Session, member *kvpb.StatusResponse, v diagnosis.Verdict) error {
	findings := []findingJSON{}
	for _, f := range v.Findings {
		findings = append(findings, findingJSON{f.Level.String(), f.Summary, f.Detail, f.RunbookURL()})
	}
	list, err := json.Marshal(findings)
	if err != nil {
		return err
	}
	object, err := kvjson.Marshal(member)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(s.Out, `%s,"verdict":%q,"findings":%s}`+"\n", bytes.TrimSuffix(object, []byte("}")), v.Level, list)
	return err
}

// gatherEvidence observes the cluster, and adds this client's certificate.
func gatherEvidence(s *subcommand.Session, ctx context.Context, c *client.Client, all []client.NodeStatus) *diagnosis.Evidence {
	e := diagnosis.Observe(ctx, c, all)
	if s.Certs != nil {
		if first := s.Certs.FirstExpiry(); !first.Time.IsZero() {
			e.OwnCertificate = &kvpb.CertificateExpiry{TimeMillis: first.Time.UnixMilli(), File: first.File, Ca: first.CA}
		}
	}
	return e
}

// verdictText formats the headline, and a paragraph for each finding. Links are not wrapped.
func verdictText(v diagnosis.Verdict, width int) string {
	wrap := func(indent, text string) string {
		lines := strings.TrimSpace(input.WrapHelp(strings.Join(strings.Fields(text), " "), max(width-len(indent), 1)))
		return indent + strings.ReplaceAll(lines, "\n", "\n"+indent) + "\n"
	}
	text := wrap("", v.Headline()+" "+v.Note)
	for i, f := range v.Findings {
		if i > 0 || (len(v.Findings) > 1 && v.Findings[1].Level == v.Level) { // otherwise the headline already has this summary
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
