package main

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// target is a system to build for.
type target struct{ os, arch string }

var targets = []target{{"linux", "amd64"}, {"linux", "arm64"}, {"darwin", "amd64"}, {"darwin", "arm64"}}

func (t target) String() string { return t.os + "-" + t.arch }

// release is what the files of one release share.
type release struct {
	root    string    // the clone
	work    string    // for what is built on the way; removed at the end
	out     string    // the finished files
	version string    // as the programs print it
	given   bool      // the version is not the source's
	time    time.Time // of the commit
}

func main() {
	out := flag.String("out", "dist", "folder for the files")
	version := flag.String("version", "", "version, such as v1.2.3 (default: the one in internal/svc/version.go)")
	only := flag.String("only", "", "make only files whose names contain one of these, separated by commas, such as _amd64.deb,darwin,.whl")
	flag.Parse()
	if flag.NArg() > 0 {
		fmt.Fprintln(os.Stderr, "dist: unexpected argument", flag.Arg(0))
		os.Exit(2)
	}
	if err := run(*out, *version, *only); err != nil {
		fmt.Fprintln(os.Stderr, "dist:", err)
		os.Exit(1)
	}
}

func run(out, version, only string) error {
	work, err := os.MkdirTemp("", "kvorum-dist-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(work)
	r, err := prepare(work, version)
	if err != nil {
		return err
	}
	if r.out, err = filepath.Abs(out); err != nil {
		return err
	}
	if err := os.MkdirAll(r.out, 0o755); err != nil {
		return err
	}
	var made []string
	writeAll := func(files []file) error {
		for _, f := range files {
			fmt.Println(filepath.Join(out, f.name))
			if err := r.write(f); err != nil {
				return fmt.Errorf("%s: %w", f.name, err)
			}
			made = append(made, f.name)
		}
		return nil
	}
	for _, t := range targets {
		files := slices.DeleteFunc(r.files(t), func(f file) bool { return !wanted(f.name, only) })
		if len(files) == 0 {
			continue
		}
		if err := r.build(t); err != nil {
			return err
		}
		if err := writeAll(files); err != nil {
			return err
		}
	}
	clients, err := r.clientFiles(only)
	if err != nil {
		return err
	}
	if err := writeAll(clients); err != nil {
		return err
	}
	if len(made) == 0 {
		return fmt.Errorf("no file's name contains %q", only)
	}
	return r.sums(made)
}

func wanted(name, only string) bool {
	return slices.ContainsFunc(strings.Split(only, ","), func(part string) bool { return strings.Contains(name, part) })
}
