package membership

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/roster"
)

func TestOnlyTheNewestVersionIsLogged(t *testing.T) {
	var out strings.Builder
	log := slog.New(slog.NewTextHandler(&out, nil))
	was := &command.Roster{}
	for was.Version < roster.Version {
		is := &command.Roster{Version: was.Version + 1}
		logChanges(log, was, is)
		was = is
	}
	logChanges(log, was, was)
	if strings.Count(out.String(), "older releases refuse") != 1 {
		t.Errorf("want one line about the version:\n%s", &out)
	}
}
