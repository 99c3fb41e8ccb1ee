package main

import (
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"
)

const (
	home = "README.md"
	// decisions are for contributors. The site has them because the architecture links to them, but its search leaves them out.
	decisions = "docs/internals/decisions/"
)

var (
	// codeOrLink matches a block of code, in which links do not count, or the target of a relative link.
	codeOrLink = regexp.MustCompile("(?ms)^```.*?^```|\\]\\(([^)#:\\s]+)([#)])")
	// fenceLabel matches what follows the language of a block of code. Tests read it, and Zensical rejects it.
	fenceLabel = regexp.MustCompile("(?m)^(```\\w+) .*$")
	title      = regexp.MustCompile(`(?m)^# (.*)$`)
	images     = []string{".png", ".svg", ".webp"}
)

// collect returns the site's pages and images by their paths.
func collect(repository fs.FS) (map[string]string, error) {
	pages := map[string]string{}
	for queue := []string{home}; len(queue) > 0; queue = queue[1:] {
		name := pageName(repository, queue[0])
		if _, done := pages[name]; done {
			continue
		}
		content, err := pageContent(repository, queue[0])
		if err != nil {
			return nil, err
		}
		if path.Ext(name) == ".md" {
			content = replaceLinks(fenceLabel.ReplaceAllString(content, "$1"), func(link string) string {
				target := path.Join(path.Dir(name), link)
				queue = append(queue, target)
				return strings.TrimSuffix(link, "/") + strings.TrimPrefix(pageName(repository, target), target)
			})
		}
		if strings.HasPrefix(name, decisions) {
			content = notSearched + content
		}
		pages[name] = content
	}
	return pages, nil
}

// pageName returns where a file or folder of the repository is in the site.
func pageName(repository fs.FS, source string) string {
	if info, err := fs.Stat(repository, source); err == nil && info.IsDir() {
		return source + "/README.md"
	}
	if ext := path.Ext(source); ext == ".md" || slices.Contains(images, ext) {
		return source
	}
	return source + ".md"
}

// pageContent returns a page or image as it is, a source file as a block of code, and a folder as its README.md or a list.
func pageContent(repository fs.FS, source string) (string, error) {
	name := pageName(repository, source)
	content, err := fs.ReadFile(repository, name)
	if err == nil || name == source {
		return string(content), err
	}
	if path.Base(name) == "README.md" {
		return folderPage(repository, source)
	}
	content, err = fs.ReadFile(repository, source)
	language := strings.TrimPrefix(path.Ext(source), ".")
	return fmt.Sprintf("%s# %s\n\n```%s\n%s\n```\n", notSearched, source, language, strings.TrimSpace(string(content))), err
}

// notSearched is the front matter that keeps a page out of the search results.
const notSearched = "---\nsearch:\n  exclude: true\n---\n"

// folderPage lists a folder. It links only to pages, or the site would have all source files.
func folderPage(repository fs.FS, dir string) (string, error) {
	entries, err := fs.ReadDir(repository, dir)
	if err != nil {
		return "", err
	}
	var page strings.Builder
	fmt.Fprintf(&page, "%s# %s\n\n", notSearched, dir)
	for _, e := range entries {
		if path.Ext(e.Name()) != ".md" {
			fmt.Fprintf(&page, "- `%s`\n", e.Name())
			continue
		}
		content, err := fs.ReadFile(repository, path.Join(dir, e.Name()))
		if err != nil {
			return "", err
		}
		fmt.Fprintf(&page, "- [%s](%s)\n", titleOf(string(content)), e.Name())
	}
	return page.String(), nil
}

// replaceLinks replaces the path of each relative link.
func replaceLinks(page string, replace func(link string) string) string {
	return codeOrLink.ReplaceAllStringFunc(page, func(match string) string {
		parts := codeOrLink.FindStringSubmatch(match)
		if parts[1] == "" {
			return match
		}
		return "](" + replace(parts[1]) + parts[2]
	})
}

func titleOf(page string) string { return strings.TrimPrefix(title.FindString(page), "# ") }
