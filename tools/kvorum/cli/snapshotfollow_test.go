package cli

import (
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"
)

func TestStalledBackupKeepsLogging(t *testing.T) {
	var out strings.Builder
	f := &following{log: slog.New(slog.NewTextHandler(&out, nil)), heard: time.Now()}
	for silent := time.Duration(0); silent < 3*stalledEvery; silent += writeEvery {
		f.warnIfStalled(f.heard.Add(silent), errors.New("bad certificate"))
	}
	if strings.Count(out.String(), "bad certificate") != 2 {
		t.Errorf("want the cause twice:\n%s", &out)
	}
}
