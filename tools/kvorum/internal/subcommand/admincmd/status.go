package admincmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kvorum/kvorum/internal/admin/diagnosis"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
	"github.com/kvorum/kvorum/tools/kvorum/internal/term"
)

// StatusCommand returns kvorum status.
func StatusCommand() *subcommand.Command {
	fs := subcommand.FlagSet()
	check := fs.Bool("check", false, "exit silently with 0 if the node serves linearizable requests; otherwise print why, and exit with 1")
	healthy := fs.Bool("healthy", false, "exit with 1 if the verdict is Degraded, Unavailable or Diverged")
	node := fs.String("node", "", "query only the node `NAME`; with --check, the default is the connected node")
	wide := fs.Bool("wide", false, "on a terminal, show all columns, and the sync times and round trips")
	return &subcommand.Command{
		Name: "status", Summary: "show the status of each member", Flags: fs,
		Example: "kvorum status\n" +
			"kvorum status --healthy\n" +
			"kvorum status --check --node node-2",
		Details: "Prints a verdict and one line per member. The command tries a linearizable read and the fan-out, and names each\n" +
			"problem with its next step. In a pipe, problems go to stderr; in JSON, each line has verdict and findings.\n" +
			"The exit code is 1 if a member does not answer, and ignores the verdict unless you give --healthy.\n" +
			"--node prints no verdict. On a terminal, only --wide and --node show the log's\n" +
			"indexes and size, COMPACTED and DIGEST. DIGEST is the hash of the state at the log index APPLIED: members\n" +
			"with the same APPLIED and different digests have diverged.\n\n" +
			"ROLE is leader, follower, learner (catching up, without a vote), standby (at another site, without a vote),\n" +
			"damaged (serves no requests until it is rebuilt) or rebuilding (copying its data from other members). The\n" +
			"cause of the last two is printed below the table, and so are a standby's lag and the progress of snapshot\n" +
			"transfers and of defragmentation. A terminal also shows leader priorities there.",
		Run: func(ctx context.Context, s *subcommand.Session, _ []string) error {
			if *healthy && (*check || *node != "") {
				return subcommand.Usagef("--healthy judges the whole cluster, so it cannot be used with --check or --node")
			}
			c, err := s.Connect(ctx)
			switch {
			case err != nil:
				return err
			case *check:
				return checkNode(ctx, c, *node)
			case *node != "":
				one, err := c.StatusOf(ctx, *node)
				if err != nil {
					return noAnswer(*node, err)
				}
				if s.Output == "json" {
					return s.JSON(one)
				}
				return statusTable(s, []client.NodeStatus{{Status: one}}, true)
			}
			all, err := c.StatusAll(ctx)
			if err != nil {
				return err
			}
			evidence := gatherEvidence(s, ctx, c, all)
			verdict := diagnosis.Judge(evidence)
			err = printStatus(s, evidence.Members, verdict, *wide)
			if err == nil && *healthy && verdict.Level >= diagnosis.Degraded {
				return fmt.Errorf("the cluster is not healthy: the verdict is %s", verdict.Level)
			}
			return err
		},
	}
}

// noAnswer explains the error of a request to a single node, which may not exist or may be down. It matches the error's text
// instead of its api.Kind, because the kind is timeout if the deadline passes during the last attempt.
func noAnswer(node string, err error) error {
	if strings.Contains(err.Error(), "nothing answers") {
		return api.Errorf(api.KindUnavailable, "no response from a node named %q: `kvorum status` shows all members", node)
	}
	return err
}

// checkNode fails unless a node is ready. It implements --check, the health check for containers.
func checkNode(ctx context.Context, c *client.Client, node string) error {
	node = cmp.Or(node, c.Conn().ConnectedServerName())
	status, err := c.StatusOf(ctx, node)
	switch {
	case err != nil:
		return noAnswer(node, err)
	case !status.GetReady():
		return api.Errorf(api.KindUnavailable, "%s is not ready: leader %q, alarms %v", node, status.GetLeader(), status.GetAlarms())
	}
	return nil
}

// printStatus prints the verdict and all members. In JSON, it prints one line for each member that has answered.
func printStatus(s *subcommand.Session, all []client.NodeStatus, verdict diagnosis.Verdict, wide bool) error {
	var silent []string
	printVerdict(s, verdict)
	for _, n := range all {
		if n.Err != nil {
			silent = append(silent, n.Member.GetName())
		} else if s.Output == "json" {
			if err := printWithVerdict(s, n.Status, verdict); err != nil {
				return err
			}
		}
	}
	if s.Output != "json" {
		if err := statusTable(s, all, wide || s.Width == 0); err != nil {
			return err
		}
	}
	if len(silent) > 0 {
		return fmt.Errorf("no response from %s: check that it is running and reachable", strings.Join(silent, ", "))
	}
	return nil
}

func statusTable(s *subcommand.Session, all []client.NodeStatus, wide bool) error {
	var rows, reasons []string
	for _, n := range all {
		rows = append(rows, statusRow(n))
		if why := n.Status.GetStateReason(); why != "" && n.Status.GetState() != api.StateWhole { // the findings have any other reason
			reasons = append(reasons, fmt.Sprintf("%s is %s: %s", n.Status.GetNode(), n.Status.GetState(), why))
		}
		if line := diagnosis.StandbyLine(all, n.Status); line != "" {
			reasons = append(reasons, line)
		}
		for _, t := range n.Status.GetTasks() {
			if !diagnosis.IsStalledRemoval(t) { // the verdict already reports a stalled removal
				reasons = append(reasons, taskLine(n.Status.GetNode(), t))
			}
		}
	}
	if s.Width > 0 {
		reasons = append(reasons, priorityLines(all)...)
	}
	columns := term.Transpose(term.Cells(statusHeading, rows))
	if !wide {
		columns = slices.DeleteFunc(columns, func(column []string) bool { return slices.Contains(wideColumns, column[0]) })
	}
	// Numbers must not be truncated. If the table is too wide for the terminal, transpose it, with one column for each node.
	lines := term.Align(term.Transpose(columns), 0)
	if s.Width > 0 && slices.ContainsFunc(lines, func(l string) bool { return term.TextWidth(l) > s.Width }) {
		lines = term.Align(columns, s.Width)
	}
	if wide && s.Width > 0 { // only on a terminal, because scripts treat every line as a member
		reasons = append(reasons, latencyLines(all, s.Width)...)
	}
	if err := s.Print(nil, append(lines, reasons...)...); err != nil {
		return err
	}
	warnOpen(s, all)
	fmt.Fprint(s.Err, electionTimeoutWarning(all))
	return nil
}

// electionTimeoutWarning lists the nodes' election timeouts if they differ.
func electionTimeoutWarning(all []client.NodeStatus) string {
	var nodes []string
	distinct := map[time.Duration]bool{}
	for _, n := range all {
		if n.Err == nil && n.Status.GetState() != api.StateDamaged {
			timeout := time.Duration(n.Status.GetElectionTimeoutMillis()) * time.Millisecond
			distinct[timeout] = true
			nodes = append(nodes, fmt.Sprintf("%s has %s", n.Status.GetNode(), timeout))
		}
	}
	if len(distinct) < 2 {
		return ""
	}
	return "kvorum: warning: --election-timeout differs: " + strings.Join(nodes, ", ") + ". Use the same value on all nodes.\n"
}

// priorityLines names the nodes that have a leader priority.
func priorityLines(all []client.NodeStatus) (lines []string) {
	for _, n := range all {
		if priority := n.Status.GetLeaderPriority(); priority > 0 {
			lines = append(lines, fmt.Sprintf("%s has leader priority %d", n.Status.GetNode(), priority))
		}
	}
	return lines
}

// taskLine describes the progress of a node's task.
func taskLine(node string, t *kvpb.Task) string {
	doing := map[string]string{
		"send_snapshot":    "sending a snapshot to " + t.GetPeer(),
		"receive_snapshot": "receiving a snapshot from " + t.GetPeer(),
		"defragment":       "defragmenting",
	}
	line := fmt.Sprintf("%s is %s: %s", node, cmp.Or(doing[t.GetKind()], "running "+t.GetKind()), subcommand.Size(t.GetDoneBytes()))
	if total := t.GetTotalBytes(); total > 0 {
		line += fmt.Sprintf(" of about %s (%d%%)", subcommand.Size(total), min(99, t.GetDoneBytes()*100/total))
	}
	return line
}

// warnOpen names the listeners beyond loopback that accept anonymous writes.
func warnOpen(s *subcommand.Session, all []client.NodeStatus) {
	for _, e := range diagnosis.Exposures(all) {
		fmt.Fprintf(s.Err, "kvorum: warning: %s at\n  %s\nTo prevent that, %s.\n", e.Risk, strings.Join(e.Listeners, "\n  "), e.Advice)
	}
}

const statusHeading = "NODE\tROLE\tREADY\tTERM\tREVISION\tCOMPACTED\tAPPLIED\tCOMMIT\tCHECKPOINT\tLOG\tSTATE\tFREE\tDIGEST\tALARMS"

// wideColumns are left out on a terminal, so that the table fits 80 columns.
var wideColumns = []string{"COMPACTED", "APPLIED", "COMMIT", "CHECKPOINT", "LOG", "DIGEST"}

// alarmsOf returns a node's own alarms, and no_space if that was raised by hand.
func alarmsOf(st *kvpb.StatusResponse) []string {
	kinds := st.GetAlarms()
	if len(st.GetRaisedAlarms()) > 0 && !slices.Contains(kinds, string(api.KindNoSpace)) {
		kinds = append(kinds, string(api.KindNoSpace))
	}
	return kinds
}

func statusRow(n client.NodeStatus) string {
	st := n.Status
	if n.Err != nil {
		return n.Member.GetName() + "\tno answer" + strings.Repeat("\t-", strings.Count(statusHeading, "\t")-1)
	}
	alarms := cmp.Or(strings.Join(alarmsOf(st), ","), "-")
	return fmt.Sprintf("%s\t%s\t%v\t%d\t%d\t%d\t%d\t%d\t%d\t%s\t%s\t%s\t%.16s\t%s", st.GetNode(), diagnosis.Role(st), st.GetReady(), st.GetTerm(),
		st.GetRevision(), st.GetCompacted(), st.GetAppliedIndex(), st.GetCommitIndex(), st.GetCheckpointIndex(),
		subcommand.Size(st.GetLogBytes()), subcommand.Size(st.GetStateBytes()), subcommand.Size(st.GetFreeBytes()), st.GetDigest(), alarms)
}
