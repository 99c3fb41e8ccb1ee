// Command man writes the manual pages of kvorum and of the services, from their flags and
// their own help:
//
//	go run ./tools/man --out DIR
//
// Their date is $SOURCE_DATE_EPOCH, as packagers set it, or today. The pages are written in
// the macros that every man has (man(7)). Libraries for that go through Markdown, in which
// more of a help text has a meaning than here.
package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/kvorum/kvorum/internal/svc"
)

func main() { svc.Main("man", run) }

func run(_ context.Context, args []string) error {
	fs := svc.Flags("man")
	out := fs.String("out", "", "`folder` for the pages; it is made if it is missing")
	asMarkdown := fs.Bool("markdown", false, "write the reference pages of docs/reference instead")
	if err := svc.Parse(fs, args); err != nil {
		return err
	}
	if *out == "" {
		return svc.Usagef("--out is missing")
	}
	date := time.Now()
	if epoch := os.Getenv("SOURCE_DATE_EPOCH"); epoch != "" {
		seconds, err := strconv.ParseInt(epoch, 10, 64)
		if err != nil {
			return fmt.Errorf("SOURCE_DATE_EPOCH: %w", err)
		}
		date = time.Unix(seconds, 0)
	}
	if err := os.MkdirAll(*out, 0o755); err != nil {
		return err
	}
	files := references()
	if !*asMarkdown {
		files = pages(date.UTC().Format(time.DateOnly))
	}
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(*out, name), []byte(text), 0o644); err != nil {
			return err
		}
	}
	return nil
}
