package admincmd

import (
	"context"
	"fmt"
	"strings"

	"github.com/kvorum/kvorum/internal/admin"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
)

// duRowsMax bounds --limit, and with it the memory of du.
const duRowsMax = 10_000

// DuCommand returns kvorum du.
func DuCommand() *subcommand.Command {
	fs := subcommand.FlagSet()
	depth := fs.Int64P("depth", "d", 1, "group keys by the folders `N` levels below PREFIX; 0: print only the total")
	limit := fs.Int("limit", 50, fmt.Sprintf("print the `N` largest entries, at most %d", duRowsMax))
	return &subcommand.Command{
		Name: "du", Args: "[PREFIX]", Summary: "show what fills the store", Most: 1, Flags: fs, ReadsAll: true,
		Example: "kvorum du\n" +
			"kvorum du /app/ --depth 2 -o json",
		Details: "Prints the folders and keys below PREFIX, largest first. Sizes are the bytes of keys and values, without the overhead\n" +
			"on disk. LIVE is the current keys, HISTORY what was replaced or deleted and awaits compaction, and RETAINED what\n" +
			"retention rules and buckets keep. With -o json, it prints an object for each entry, and no total.\n\n" +
			"It needs permission to read all of PREFIX. Keys that change meanwhile are counted as they are when it reaches them.",
		Run: func(ctx context.Context, s *subcommand.Session, args []string) error {
			switch {
			case *depth < 0:
				return subcommand.Usagef("--depth %d: want 0 or more", *depth)
			case *limit < 1 || *limit > duRowsMax:
				return subcommand.Usagef("--limit %d: want 1 to %d", *limit, duRowsMax)
			}
			c, err := s.Connect(ctx)
			if err != nil {
				return err
			}
			prefix := strings.Join(args, "")
			ranking, err := admin.RankSizes(admin.ScanSizes(ctx, c, &kvpb.SizesRequest{Prefix: []byte(prefix), Depth: *depth}), *limit)
			if err != nil {
				return err
			}
			if len(ranking.Largest) == 0 {
				subcommand.ReportNoKeys(ctx, s, prefix)
			}
			if *depth == 0 {
				ranking.Total.Name, ranking.Total.Folder = []byte(prefix), true
				return subcommand.PrintAll(s, []*kvpb.Size{ranking.Total}, duHeading, []string{duRow("(total)", ranking.Total)})
			}
			return printRanking(s, ranking)
		},
	}
}

const duHeading = "NAME\tKEYS\tLIVE\tHISTORY\tRETAINED"

func duRow(name string, e *kvpb.Size) string {
	return fmt.Sprintf("%s\t%d\t%s\t%s\t%s", name, e.GetKeys(), subcommand.Size(uint64(e.GetLiveBytes())), subcommand.Size(uint64(e.GetHistoryBytes())), subcommand.Size(uint64(e.GetRetainedBytes())))
}

func printRanking(s *subcommand.Session, r *admin.SizeRanking) error {
	var rows []string
	for _, e := range r.Largest {
		rows = append(rows, duRow(subcommand.KeyText(string(e.GetName())), e))
	}
	if r.Omitted > 0 {
		rows = append(rows, duRow(fmt.Sprintf("(%d more)", r.Omitted), r.Rest))
		if s.Output == "json" {
			s.Logf("these are the %d largest of %d entries: see --limit", len(r.Largest), int64(len(r.Largest))+r.Omitted)
		}
	}
	return subcommand.PrintAll(s, r.Largest, duHeading, append(rows, duRow("(total)", r.Total)))
}
