package manual

import (
	"context"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

var (
	// readOnly matches the commands that may be repeated.
	readOnly = regexp.MustCompile(`^(kvorum (--\S+ \S+ )*(status|get|list|top|(member|quota) list|lock --list|elect \S+\n)|` +
		`etcdctl .*\b(get|health)\b|(cat|curl|grep|journalctl|tail) )`)
	// shownError matches output that shows why a command fails.
	shownError = regexp.MustCompile(`(?m)^(kvorum|kvorum-node|Error): `)
)

// page is a page of the manual that is being followed in a lab.
type page struct {
	*lab
	path   string
	blocks []block // those that have not run yet
	masks  []mask
}

// open reads a page, by its path in the repository. The masks add to commonMasks.
func (l *lab) open(path string, masks ...mask) *page {
	l.t.Helper()
	text := must.ReadFile(l.t, filepath.Join(repository, path))
	return &page{lab: l, path: path, blocks: parsePage(string(text)), masks: masks}
}

// replacing changes the page before it is followed, as another page tells its reader to.
func (p *page) replacing(oldnew ...string) *page {
	p.t.Helper()
	text := must.ReadFile(p.t, filepath.Join(repository, p.path))
	p.blocks = parsePage(strings.NewReplacer(oldnew...).Replace(string(text)))
	return p
}

// follow runs the blocks that are left below each of the headings, up to the next heading of any level.
func (p *page) follow(headings ...string) {
	p.t.Helper()
	for _, heading := range headings {
		p.followNext(heading)
		for p.index(heading) >= 0 {
			p.followNext(heading)
		}
	}
}

// followNext runs the first block that is left below a heading.
func (p *page) followNext(heading string) {
	p.t.Helper()
	i := p.index(heading)
	if i < 0 {
		p.t.Fatalf("%s has no commands below %q", p.path, heading)
	}
	b := p.blocks[i]
	p.blocks = slices.Delete(p.blocks, i, i+1)
	p.runBlock(b)
}

// followRest runs all blocks that are left.
func (p *page) followRest() {
	p.t.Helper()
	if len(p.blocks) == 0 {
		p.t.Fatalf("%s has no commands left", p.path)
	}
	for len(p.blocks) > 0 {
		p.followNext(p.blocks[0].heading)
	}
}

func (p *page) index(heading string) int {
	return slices.IndexFunc(p.blocks, func(b block) bool { return b.heading == heading })
}

func (p *page) runBlock(b block) {
	p.t.Helper()
	where := fmt.Sprintf("%s:%d", p.path, b.line)
	if len(b.machines) == 0 {
		b.machines = []string{"admin"}
	}
	for _, name := range b.machines {
		s := p.shell(name, b.terminal)
		if b.script != "" {
			s.runScript(where, b.script)
		}
		for i, st := range b.steps {
			if b.terminal != "" {
				p.observe(where, s, st)
				continue
			}
			showsCode := i+1 < len(b.steps) && b.steps[i+1].command == "echo $?\n"
			p.check(where, s, st, showsCode || shownError.MatchString(st.output))
		}
	}
}

// check runs a command to its end, and compares its output.
func (p *page) check(where string, s *shell, st step, mayFail bool) {
	p.t.Helper()
	var output, code string
	attempt := func() bool {
		output, code = s.run(where, st.command)
		return (code == "0" || mayFail) && matches(st.output, output, p.masks)
	}
	ok := attempt()
	if !ok && readOnly.MatchString(st.command) {
		ctx, cancel := context.WithTimeout(context.Background(), *patience)
		defer cancel()
		ok = wait.Poll(ctx, 200*time.Millisecond, attempt)
	}
	if !ok {
		p.mismatch(where, s, st, output, code)
	}
}

// observe starts or interrupts a command in another terminal, and waits for the output shown.
func (p *page) observe(where string, s *shell, st step) {
	p.t.Helper()
	switch st.command {
	case "":
	case interrupt:
		s.interrupt()
	default:
		s.finish(where)
		s.start("command", st.command)
	}
	output, code, ok := s.await(*patience, func(output, code string) bool {
		return (code != "" || st.command != interrupt) && matches(st.output, output, p.masks)
	})
	if !ok {
		p.mismatch(where, s, st, output, code)
		s.await(*patience, func(string, string) bool { return true })
	}
}

// mismatch fails the test. It continues only with a reduced -patience, for the writer of a page:
// otherwise each later step could wait for minutes.
func (p *page) mismatch(where string, s *shell, st step, output, code string) {
	p.t.Helper()
	p.t.Errorf("%s: on %s\n$ %s\n%s--- with exit code %q, but the page shows:\n%s",
		where, s.name, strings.TrimSpace(st.command), output, code, st.output)
	if *patience >= time.Minute {
		p.t.Fatal(s.logs())
	}
}
