package main

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
)

// clientPackage is a client library that its language's own tools build. Its version is that of the source.
type clientPackage struct {
	suffix string   // of the file's name
	needs  string   // the tools, for people
	probe  []string // a command that succeeds if the tools are there
	build  []string // a command that runs in the clone, and takes the output directory as its last argument
}

var clientPackages = []clientPackage{{
	suffix: ".whl",
	needs:  "Python 3.15 with pip",
	probe:  []string{"python3", "-c", "import pip, sys; sys.exit(sys.version_info < (3, 15))"},
	build:  []string{"python3", "-m", "pip", "wheel", "--no-deps", "./libs/python", "--wheel-dir"},
}, {
	suffix: ".tgz",
	needs:  "Node 26 with npm",
	probe:  []string{"npm", "--version"},
	// The build runs in a copy, so that the clone gets no node_modules.
	build: []string{"sh", "-euc", `cp -R libs/typescript "$0/npm"; cd "$0/npm"; rm -rf dist; npm ci --no-audit; npm pack --pack-destination "$0"`},
}}

// clientFiles builds the client packages. It leaves out, and reports, those whose tools are missing.
func (r *release) clientFiles(only string) ([]file, error) {
	var files []file
	for _, p := range clientPackages {
		if !wanted(p.suffix, only) {
			continue
		}
		if _, err := command(r.root, nil, p.probe[0], p.probe[1:]...); err != nil {
			fmt.Fprintf(os.Stderr, "dist: SKIPPED the %s file: it needs %s\n", p.suffix, p.needs)
			continue
		}
		epoch := []string{"SOURCE_DATE_EPOCH=" + strconv.FormatInt(r.time.Unix(), 10)}
		if _, err := command(r.root, epoch, p.build[0], append(p.build[1:], r.work)...); err != nil {
			return nil, err
		}
		built, _ := filepath.Glob(filepath.Join(r.work, "kvorum-*"+p.suffix)) // The pattern is valid.
		if len(built) != 1 {
			return nil, fmt.Errorf("%s made %d %s files, not one", p.build[0], len(built), p.suffix)
		}
		content, err := os.ReadFile(built[0])
		if err != nil {
			return nil, err
		}
		files = append(files, file{filepath.Base(built[0]), func(w io.Writer) error {
			_, err := w.Write(content)
			return err
		}})
	}
	return files, nil
}
