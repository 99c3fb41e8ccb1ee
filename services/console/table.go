package console

import (
	"net/http"
	"net/url"
	"slices"
	"strconv"
)

// table is a management page: a list whose rows lead to forms.
type table struct {
	Title, Text string
	Subject     string
	Alert       string
	Actions     []action
	Columns     []column
	Rows        []tableRow
	Empty       string

	Tabs       []tab
	Path       string // the path of the current tab
	Prev, Next string // the URLs of the previous and next page of rows
}

type column struct{ Name, Class string }

type tableRow struct {
	Link    string // the link of the first cell
	Cells   []cell
	Actions []action
}

// cell is lines of text.
type cell []string

// action is a link.
type action struct {
	Name, Href string
	Danger     bool
}

// href is the address of a page with a query of names and values.
func href(path string, pairs ...string) string {
	query := url.Values{}
	for i := 0; i < len(pairs); i += 2 {
		query.Set(pairs[i], pairs[i+1])
	}
	return path + "?" + query.Encode()
}

// few shortens a list for a cell.
func few(lines []string) cell {
	if len(lines) <= cellLinesMax {
		return lines
	}
	return append(cell(lines[:cellLinesMax-1:cellLinesMax-1]), "and "+strconv.Itoa(len(lines)-cellLinesMax+1)+" more")
}

// tab is the page of a table.
type tab struct {
	Name, Path string
	fill       func(*visit, *rights) (*table, error)
	permits    func(*rights) bool // nil permits everybody
}

func (p tab) denies(r *rights) bool { return p.permits != nil && !p.permits(r) }

// serve shows one page of the table's rows, and the tabs that the visitor may open.
func (p tab) serve(v *visit) error {
	r, err := v.rights()
	if err != nil {
		return err
	}
	if p.denies(r) {
		return &pageError{status: http.StatusForbidden, Title: "Permission denied", Text: "Your roles do not permit this page.", Lasts: true}
	}
	t, err := p.fill(v, r)
	if err != nil {
		return err
	}
	t.Tabs, t.Path = slices.DeleteFunc(slices.Clone(tabs), func(other tab) bool { return other.denies(r) }), p.Path
	skip, _ := strconv.Atoi(v.query("skip")) // 0 if absent
	skip = min(max(skip, 0), len(t.Rows))
	at := func(skip int) string {
		query := v.r.URL.Query()
		query.Set("skip", strconv.Itoa(skip))
		return v.r.URL.Path + "?" + query.Encode()
	}
	t.Rows = t.Rows[skip:]
	if skip > 0 {
		t.Prev = at(max(skip-entriesMax, 0))
	}
	if len(t.Rows) > entriesMax {
		t.Rows, t.Next = t.Rows[:entriesMax], at(skip+entriesMax)
	}
	return v.ok("table", t.Title, t)
}
