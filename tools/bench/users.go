package main

import (
	"context"
	"fmt"

	"github.com/kvorum/kvorum/tools/bench/internal/drivers"
	"github.com/kvorum/kvorum/tools/bench/internal/stats"
)

// off names the part of a row in which authentication is disabled.
const off = "off"

// usersRows measure closed loops with and without authentication.
func usersRows(clients []int) (rows []row) {
	for _, l := range []struct {
		name string
		kind drivers.Kind
	}{{"users-put", drivers.Put}, {"users-get", drivers.Get}} {
		for _, n := range clients {
			rows = append(rows, row{name: fmt.Sprintf("%s/%d", l.name, n), needs: drivers.WithUsers,
				run: func(ctx context.Context, b *bench, s drivers.System) (result, error) {
					return b.users(ctx, s, l.kind, n)
				}})
		}
	}
	return rows
}

// users measures four times: with authentication, twice without, and with it again. In this order, a drift of the
// machine's speed affects both results equally.
func (b *bench) users(ctx context.Context, s drivers.System, k drivers.Kind, clients int) (with result, err error) {
	var without result
	for i, on := range []bool{true, false, false, true} {
		if i != 2 {
			if err := s.(drivers.Secured).EnableUsers(ctx, on); err != nil {
				return with, fmt.Errorf("users %v: %w", on, err)
			}
		}
		r, err := b.loop(ctx, s, k, clients)
		if err != nil {
			return with, err
		}
		if on {
			with = with.and(r)
		} else {
			without = without.and(r)
		}
	}
	with.parts = []part{{off, without}}
	return with, s.(drivers.Secured).EnableUsers(ctx, false)
}

// and returns the sum of two measurements. The sum has no latencies, because percentiles cannot be added.
func (r result) and(other result) result {
	other.Latency = stats.Latency{}
	other.Ops += r.Ops
	other.Errors += r.Errors
	other.Elapsed += r.Elapsed
	other.CPUSeconds += r.CPUSeconds
	other.Written += r.Written
	other.Switches += r.Switches
	other.DriverCPU += r.DriverCPU
	return other
}

// withoutUsers returns a column with the ratio of a row to its part without authentication.
func withoutUsers(head string, of func(result) float64) column {
	return column{head, func(c cell) string {
		if f, ok := ratio(c.list, c.rep.Results[c.row+"/"+off][c.system], of); ok {
			return f.String()
		}
		return ""
	}}
}
