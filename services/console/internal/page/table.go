package page

import (
	"net/http"
	"slices"
	"strconv"
)

// Table is a management page: a list whose rows lead to forms.
type Table struct {
	Title, Text string
	Subject     string
	Alert       string
	Actions     []Action
	Columns     []Column
	Rows        []Row
	Empty       string

	Tabs       []Tab
	Path       string // the path of the current tab
	Prev, Next string // the URLs of the previous and next page of rows
	// First and Last are the numbers of the rows on this page, out of Total.
	First, Last, Total int64
}

type Column struct{ Name, Class string }

type Row struct {
	Link    string // the link of the first cell
	Cells   []Cell
	Actions []Action
}

// Cell is lines of text.
type Cell []string

// Action is a link.
type Action struct {
	Name, Href string
	Danger     bool
}

// Few shortens a list for a cell.
func Few(lines []string) Cell {
	if len(lines) <= cellLinesMax {
		return lines
	}
	return append(Cell(lines[:cellLinesMax-1:cellLinesMax-1]), "and "+strconv.Itoa(len(lines)-cellLinesMax+1)+" more")
}

// Tab is the page of a table.
type Tab struct {
	Name, Path string
	Fill       func(*Visit, *Rights) (*Table, error)
	Permits    func(*Rights) bool // nil permits everybody
}

func (p Tab) denies(r *Rights) bool { return p.Permits != nil && !p.Permits(r) }

// Serve shows one page of the table's rows, and the tabs that the visitor may open.
func (p Tab) Serve(v *Visit) error {
	r, err := v.Rights()
	if err != nil {
		return err
	}
	if p.denies(r) {
		return &Error{Status: http.StatusForbidden, Title: "Permission denied", Text: "Your roles do not permit this page.", Lasts: true}
	}
	t, err := p.Fill(v, r)
	if err != nil {
		return err
	}
	t.Tabs, t.Path = slices.DeleteFunc(slices.Clone(v.Site.Tabs), func(other Tab) bool { return other.denies(r) }), p.Path
	skip, _ := strconv.Atoi(v.Query("skip")) // 0 if absent
	skip = min(max(skip, 0), len(t.Rows))
	at := func(skip int) string { return v.Here("skip", skip) }
	t.First, t.Last, t.Total = int64(skip+1), int64(min(skip+EntriesMax, len(t.Rows))), int64(len(t.Rows))
	t.Rows = t.Rows[skip:]
	if skip > 0 {
		t.Prev = at(max(skip-EntriesMax, 0))
	}
	if len(t.Rows) > EntriesMax {
		t.Rows, t.Next = t.Rows[:EntriesMax], at(skip+EntriesMax)
	}
	return v.OK("table", t.Title, t)
}
