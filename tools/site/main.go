// Command site collects the input of the manual's site, which "make docs-site" then builds with Zensical.
//
//	site DIRECTORY
//
// It runs in the repository's root, and writes zensical.toml and the folder pages. The pages are
// README.md and whatever can be reached from it by links, at their paths in the repository. A site has
// no view of source files or folders, so each one that a page links to gets a page of its own.
package main

import (
	_ "embed"
	"fmt"
	"os"
	"path/filepath"
)

var (
	//go:embed zensical.toml
	settings string
	//go:embed site.js
	script string
	//go:embed site.css
	styles string
)

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage: site DIRECTORY")
		os.Exit(2)
	}
	if err := write(os.Args[1]); err != nil {
		fmt.Fprintln(os.Stderr, "site:", err)
		os.Exit(1)
	}
}

func write(dir string) error {
	pages, err := collect(os.DirFS("."))
	if err != nil {
		return err
	}
	nav, err := navigation(pages[index])
	if err != nil {
		return err
	}
	pages["site.js"], pages["site.css"] = script, styles
	for name, content := range pages {
		file := filepath.Join(dir, "pages", name)
		if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
			return err
		}
		if err := os.WriteFile(file, []byte(content), 0o644); err != nil {
			return err
		}
	}
	return os.WriteFile(filepath.Join(dir, "zensical.toml"), []byte(settings+nav), 0o644)
}
