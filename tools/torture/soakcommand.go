//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/kvorum/kvorum/internal/svc"
	"github.com/kvorum/kvorum/tools/torture/internal/scale"
)

// soakMinTime lets retention and the CA's lifetime pass once.
const soakMinTime = 90 * time.Second

// checkSoakFlags refuses flags that would have no effect.
func checkSoakFlags(fs *pflag.FlagSet, o options) error {
	switch {
	case o.race && !o.soak:
		return svc.Usagef("--race needs --soak")
	case !o.soak:
		return nil
	case o.time < soakMinTime:
		return svc.Usagef("--soak needs a --time of at least %v", soakMinTime)
	}
	for _, name := range []string{"bin", "containers", "disk", "phase", "rate", "report", "users"} {
		if fs.Changed(name) {
			return svc.Usagef("--%s does not apply to --soak", name)
		}
	}
	return nil
}

// scaledSources writes the build overlay of a soak test into dir.
func scaledSources(ctx context.Context, dir string) (string, error) {
	module, err := exec.CommandContext(ctx, "go", "env", "GOMOD").Output()
	if err != nil {
		return "", fmt.Errorf("finding the repository: %w", err)
	}
	return scale.Overlay(filepath.Dir(strings.TrimSpace(string(module))), dir)
}

// runSoak runs a soak test, and keeps its directory if it fails.
func runSoak(ctx context.Context, t *torture) error {
	t.disk = "host" // the disks that can lose power are too slow for the hot key
	if err := (&soak{torture: t}).run(ctx); err != nil {
		say("seed %d failed; data directories and logs are kept in %s", t.seed, t.dir)
		return errors.Join(err, os.Remove(filepath.Join(t.dir, runningFile)))
	}
	if ctx.Err() != nil {
		say("interrupted before the final checks")
	} else {
		say("passed")
	}
	return os.RemoveAll(t.dir)
}
