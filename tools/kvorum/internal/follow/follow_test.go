package follow

import (
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"
)

func TestStalledBackupKeepsLogging(t *testing.T) {
	var out strings.Builder
	r := &recorder{log: slog.New(slog.NewTextHandler(&out, nil)), advancedAt: time.Now()}
	for silent := time.Duration(0); silent < 3*stalledEvery; silent += writeEvery {
		r.warnIfStalled(r.advancedAt.Add(silent), errors.New("bad certificate"))
	}
	if strings.Count(out.String(), "bad certificate") != 2 {
		t.Errorf("want the cause twice:\n%s", &out)
	}
}
