package main

import (
	"fmt"
	"strings"

	"github.com/spf13/pflag"

	"github.com/kvorum/kvorum/internal/input"
	"github.com/kvorum/kvorum/internal/svc"
)

// page is the source of a manual page.
type page struct {
	strings.Builder
	titled bool // the last line is a title
}

func newPage(name string, section int, about, date string) *page {
	p := &page{}
	fmt.Fprintf(p, ".TH %s %d %s \"Kvorum %s\" Kvorum\n", escape(strings.ToUpper(name)), section, date, escape(svc.ProgramVersion()))
	p.macro("SH", "NAME")
	p.WriteString(escape(name) + " \\- " + escape(about) + "\n")
	return p
}

// macro writes a request with arguments.
func (p *page) macro(name string, args ...string) {
	p.WriteString("." + name)
	for _, a := range args {
		p.WriteString(` "` + strings.ReplaceAll(escape(a), `"`, `\(dq`) + `"`)
	}
	p.WriteString("\n")
	p.titled = name == "SH" || name == "SS"
}

// text writes paragraphs, which empty lines part. Lines that are indented, such as lists,
// stay as they are.
func (p *page) text(s string) {
	var paragraph []string
	end := func() {
		if len(paragraph) == 0 {
			return
		}
		if !p.titled {
			p.macro("PP")
		}
		p.titled = false
		if paragraph[0][0] != ' ' {
			p.fill(strings.Join(paragraph, " "))
		} else {
			p.WriteString(".nf\n" + escape(strings.Join(paragraph, "\n")) + "\n.fi\n")
		}
		paragraph = nil
	}
	for line := range strings.SplitSeq(s, "\n") {
		if line == "" || len(paragraph) > 0 && (line[0] == ' ') != (paragraph[0][0] == ' ') {
			end()
		}
		if line != "" {
			paragraph = append(paragraph, line)
		}
	}
	end()
}

// fill writes text that is broken into lines where it is shown.
func (p *page) fill(s string) {
	const width = 76 // of the source
	line := ""
	for word := range strings.FieldsSeq(s) {
		if len(escape(line+word)) > width && line != "" {
			p.WriteString(escape(strings.TrimSpace(line)) + "\n")
			line = ""
		}
		line += word + " "
	}
	p.WriteString(escape(strings.TrimSpace(line)) + "\n")
}

// flags lists flags with the words of --help.
func (p *page) flags(fs *pflag.FlagSet) {
	if fs == nil {
		return
	}
	fs.VisitAll(func(f *pflag.Flag) {
		one := pflag.NewFlagSet("", pflag.ContinueOnError)
		one.AddFlag(f)
		form, about, _ := strings.Cut(strings.TrimSpace(input.FormatFlags(one)), "   ")
		p.macro("TP")
		p.macro("B", form)
		p.fill(about)
	})
}

// escapes are for characters that troff takes for its own, or prints as others. Lists of
// addresses may be broken between them.
var escapes = strings.NewReplacer(`\`, `\e`, "-", `\-`, "'", `\(aq`, "`", `\(ga`, "^", `\(ha`, "~", `\(ti`, ",nats:", `,\:nats:`, "\n.", "\n\\&.")

func escape(s string) string {
	s = escapes.Replace(s)
	if strings.HasPrefix(s, ".") {
		return `\&` + s
	}
	return s
}
