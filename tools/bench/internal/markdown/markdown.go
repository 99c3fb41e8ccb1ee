// Package markdown writes measurements into a Markdown page and keeps the text around them.
package markdown

import (
	"fmt"
	"os"
	"strings"
)

// Marker separates the introduction of a page, which is kept, from the measurements, which each run replaces.
const Marker = "<!-- A run replaces everything below this line. -->"

// Replace writes text below the marker of the page at path. A page that does not exist yet begins with the title.
func Replace(path, title, text string) error {
	old, err := os.ReadFile(path)
	if err != nil && !os.IsNotExist(err) {
		return err
	}
	introduction, _, _ := strings.Cut(string(old), Marker)
	if introduction == "" {
		introduction = "# " + title + "\n\n"
	}
	return os.WriteFile(path, []byte(introduction+Marker+"\n\n"+text), 0o644)
}

// ReplaceSection writes text between the two markers of a named section of the page at path, and keeps the rest.
func ReplaceSection(path, name, text string) error {
	old, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	begin, end := SectionMarkers(name)
	before, rest, _ := strings.Cut(string(old), begin)
	_, after, found := strings.Cut(rest, end)
	if !found {
		return fmt.Errorf("%s lacks the lines %s and %s", path, begin, end)
	}
	return os.WriteFile(path, []byte(before+begin+"\n\n"+text+"\n"+end+after), 0o644)
}

// SectionMarkers returns the lines before and after the part of a section that a run replaces.
func SectionMarkers(name string) (begin, end string) {
	return "<!-- make bench-" + name + " replaces everything from here. -->", "<!-- End of bench-" + name + ". -->"
}

// Versions formats what programs print for --version as a list for a caption.
func Versions(versions []string) string {
	return strings.NewReplacer("kvorum-node", "Kvorum", " Version:", "", ": v", " ").Replace(strings.Join(versions, ", "))
}
