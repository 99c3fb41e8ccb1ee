package main

import (
	"fmt"
	"slices"
	"strings"
)

// with adds the rows that only the earlier report has. It never mixes two runs in one row, because a ratio between
// different runs says little.
func (r *report) with(earlier *report) {
	kept := slices.DeleteFunc(slices.Clone(earlier.Rows), func(row string) bool { return slices.Contains(r.Rows, row) })
	if len(kept) == 0 {
		return
	}
	for _, row := range kept {
		for system, list := range earlier.Results[row] {
			for _, res := range list {
				r.add(row, system, res)
			}
		}
		for _, f := range earlier.Failed {
			if strings.Contains(f, " "+row+": ") {
				r.Failed = append(r.Failed, f)
			}
		}
	}
	r.Rows = slices.Concat(kept, r.Rows)
	r.Others = slices.Concat(earlier.Others, r.Others, []string{
		fmt.Sprintf("Other rows: %s UTC, `%s`, %s", earlier.Date.UTC().Format("2006-01-02 15:04"), earlier.Command, strings.Join(earlier.Versions, ", "))})
}
