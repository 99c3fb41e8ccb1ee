// Package page writes measurements into a Markdown page and keeps its introduction.
package page

import (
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
