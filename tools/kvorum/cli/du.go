package cli

import (
	"context"
	"fmt"
	"strings"

	"github.com/kvorum/kvorum/internal/programs/sizes"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// duRowsMax bounds --limit, and with it the memory of du.
const duRowsMax = 10_000

func duCommand() *command {
	fs := flagSet()
	depth := fs.Int64P("depth", "d", 1, "group keys by the folders `N` levels below PREFIX; 0: print only the total")
	limit := fs.Int("limit", 50, fmt.Sprintf("print the `N` largest entries, at most %d", duRowsMax))
	return &command{
		name: "du", args: "[PREFIX]", summary: "show what fills the store", most: 1, flags: fs, readsAll: true,
		example: "kvorum du\n" +
			"kvorum du /app/ --depth 2 -o json",
		details: "Prints the folders and keys below PREFIX, largest first. Sizes are the bytes of keys and values, without the overhead\n" +
			"on disk. LIVE is the current keys, HISTORY what was replaced or deleted and awaits compaction, and RETAINED what\n" +
			"retention rules and buckets keep. With -o json, it prints an object for each entry, and no total.\n\n" +
			"It needs permission to read all of PREFIX. Keys that change meanwhile are counted as they are when it reaches them.",
		run: func(ctx context.Context, s *session, args []string) error {
			switch {
			case *depth < 0:
				return usagef("--depth %d: want 0 or more", *depth)
			case *limit < 1 || *limit > duRowsMax:
				return usagef("--limit %d: want 1 to %d", *limit, duRowsMax)
			}
			c, err := s.connect(ctx)
			if err != nil {
				return err
			}
			prefix := strings.Join(args, "")
			ranking, err := sizes.Rank(sizes.Scan(ctx, c, &kvpb.SizesRequest{Prefix: []byte(prefix), Depth: *depth}), *limit)
			if err != nil {
				return err
			}
			if len(ranking.Largest) == 0 {
				reportNoKeys(ctx, s, prefix)
			}
			if *depth == 0 {
				ranking.Total.Name, ranking.Total.Folder = []byte(prefix), true
				return printAll(s, []*kvpb.Size{ranking.Total}, duHeading, []string{duRow("(total)", ranking.Total)})
			}
			return printRanking(s, ranking)
		},
	}
}

const duHeading = "NAME\tKEYS\tLIVE\tHISTORY\tRETAINED"

func duRow(name string, e *kvpb.Size) string {
	return fmt.Sprintf("%s\t%d\t%s\t%s\t%s", name, e.GetKeys(), size(uint64(e.GetLiveBytes())), size(uint64(e.GetHistoryBytes())), size(uint64(e.GetRetainedBytes())))
}

func printRanking(s *session, r *sizes.Ranking) error {
	var rows []string
	for _, e := range r.Largest {
		rows = append(rows, duRow(keyText(string(e.GetName())), e))
	}
	if r.Omitted > 0 {
		rows = append(rows, duRow(fmt.Sprintf("(%d more)", r.Omitted), r.Rest))
		if s.output == "json" {
			s.logf("these are the %d largest of %d entries: see --limit", len(r.Largest), int64(len(r.Largest))+r.Omitted)
		}
	}
	return printAll(s, r.Largest, duHeading, append(rows, duRow("(total)", r.Total)))
}
