package main

import (
	"fmt"
	"os"
	"os/exec"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Unless KVORUM_TEST_SINCE names its base, the change is what the default branch of origin lacks. A clone of that branch does not know
// which commit was tested last, so its change consists of the commits of changeWindow before HEAD, and at least changeCommitsMin.
const (
	changeWindow     = 4 * time.Hour
	changeCommitsMin = 10
)

// change is the difference between an earlier commit and the working tree.
type change struct {
	base     string         // empty without such a commit
	newTests inventory      // a test that has only moved is not new
	lines    map[string]int // the changed lines of Go, by directory
}

func findChange(tests inventory) change {
	c := change{base: findBase(), lines: map[string]int{}}
	if c.base == "" {
		return c
	}
	c.newTests = newTests(tests, c.base)
	// With -z, a renamed file has an empty name, followed by its old and its new one.
	fields := strings.Split(git("diff", "--numstat", "-z", "--find-renames", c.base, "--", "*.go"), "\x00")
	for i := 0; i < len(fields)-1; i++ {
		stat := strings.SplitN(fields[i], "\t", 3)
		if stat[2] == "" {
			i += 2
			stat[2] = fields[i]
		}
		added, _ := strconv.Atoi(stat[0])
		removed, _ := strconv.Atoi(stat[1])
		c.lines[path.Dir(stat[2])] += added + removed
	}
	for _, t := range c.newTests { // their files may be untracked
		c.lines[t.dir]++
	}
	return c
}

func findBase() string {
	if since := os.Getenv("KVORUM_TEST_SINCE"); since != "" {
		if base := git("rev-parse", "--verify", "--quiet", since+"^{commit}"); base != "" {
			return base
		}
		// A workflow names such a base after a forced push.
		fmt.Fprintf(os.Stderr, "KVORUM_TEST_SINCE=%s is not a commit: using the default base\n", since)
	}
	if base := git("merge-base", "HEAD", "origin/HEAD"); base != "" && base != git("rev-parse", "HEAD") {
		return base
	}
	seconds, _ := strconv.ParseInt(git("log", "-1", "--format=%ct"), 10, 64)
	before := time.Unix(seconds, 0).Add(-changeWindow).Format(time.RFC3339)
	return git("rev-list", "-1", "--first-parent", "--before="+before, "HEAD~"+strconv.Itoa(changeCommitsMin))
}

// newTests returns the tests whose name the base has neither in the same directory, nor in one that has since lost it.
func newTests(tests inventory, base string) inventory {
	before, now := map[string][]string{}, map[string][]string{} // directories by name
	for line := range strings.Lines(git("grep", "--no-line-number", "--no-color", "-E", testFunctionPattern, base, "--", "*_test.go")) {
		file, text, _ := strings.Cut(strings.TrimPrefix(line, base+":"), ":")
		if match := testFunction.FindStringSubmatch(text); match != nil {
			before[match[1]] = append(before[match[1]], path.Dir(file))
		}
	}
	for _, t := range tests {
		now[t.name] = append(now[t.name], t.dir)
	}
	return tests.where(func(t test) bool {
		return t.name != "TestMain" && !slices.ContainsFunc(before[t.name], func(dir string) bool {
			return dir == t.dir || !slices.Contains(now[t.name], dir)
		})
	})
}

// known is the requirement of the phases that test only the change.
func (c change) known() requirement {
	return requirement{`[ -n "` + c.base + `" ]`, "an earlier commit to compare with: set KVORUM_TEST_SINCE"}
}

// mostChanged returns the directories that have changed, those with the most lines first.
func (c change) mostChanged(dirs []string) []string {
	dirs = filter(dirs, func(dir string) bool { return c.lines[dir] > 0 })
	slices.SortStableFunc(dirs, func(a, b string) int { return c.lines[b] - c.lines[a] })
	return dirs
}

// touches reports whether a file that matches one of git's path patterns may have changed.
func (c change) touches(patterns []string) bool {
	return len(patterns) > 0 && (c.base == "" || git(slices.Concat([]string{"diff", "--name-only", c.base, "--"}, patterns)...) != "")
}

// git returns the output of a command, which is empty if it fails: the tests also run outside a clone.
func git(args ...string) string {
	out, err := exec.Command("git", args...).Output()
	if err != nil {
		return ""
	}
	return strings.TrimSpace(string(out))
}
