package svc

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/spf13/pflag"
)

func TestExitCode(t *testing.T) {
	live := context.Background()
	stopped, cancel := context.WithCancel(live)
	cancel()
	tests := []struct {
		name   string
		ctx    context.Context
		err    error
		code   int
		stderr string
	}{
		{"clean", live, nil, ExitOK, ""},
		{"done", live, ErrDone, ExitOK, ""},
		{"help", live, pflag.ErrHelp, ExitOK, ""},
		{"signal", stopped, fmt.Errorf("serve: %w", context.Canceled), ExitOK, ""},
		{"cancelled by nobody", live, context.Canceled, ExitFailure, "x: context canceled\n"},
		{"failure", live, errors.New("disk\nis full\n"), ExitFailure, "x: disk; is full\n"},
		{"failure while stopping", stopped, errors.New("disk is full"), ExitFailure, "x: disk is full\n"},
		{"not allowed", live, fmt.Errorf("a file: %w", syscall.EACCES), ExitFailure, fmt.Sprintf("x: a file: permission denied (this program runs as user %d)\n", os.Getuid())},
		{"final", live, fmt.Errorf("x: %w", Final(errors.New("removed"))), ExitUsage, "x: x: removed\n"},
		{"usage", live, fmt.Errorf("x: %w", Usagef("no %s", "--name")), ExitUsage, "x: x: no --name (try --help)\n"},
	}
	for _, tt := range tests {
		var stderr bytes.Buffer
		if code := exitCode(tt.ctx, &stderr, "x", tt.err); code != tt.code || stderr.String() != tt.stderr {
			t.Errorf("%s: code %d, stderr %q; want %d, %q", tt.name, code, &stderr, tt.code, tt.stderr)
		}
	}
}

func TestParse(t *testing.T) {
	previous := slog.Default()
	defer slog.SetDefault(previous)
	tests := []struct {
		args   string
		code   int
		stdout string // that it contains
	}{
		{"--name n --log-level DEBUG", ExitOK, ""},
		{"--version", ExitOK, "test " + release},
		{"--help", ExitOK, "--name"},
		{"--nmae n", ExitUsage, ""},
		{"--log-level loud", ExitUsage, ""},
		{"--log-format xml", ExitUsage, ""},
		{"--name n serve", ExitUsage, ""},
	}
	for _, tt := range tests {
		fs := Flags("test")
		fs.String("name", "", "the name")
		var stdout, stderr bytes.Buffer
		err := parse(fs, fs, strings.Fields(tt.args), "", &stdout, &stderr)
		if code := exitCode(context.Background(), &stderr, "test", err); code != tt.code {
			t.Errorf("%s: code %d, want %d (%v)", tt.args, code, tt.code, err)
		}
		if !strings.Contains(stdout.String(), tt.stdout) {
			t.Errorf("%s: stdout %q lacks %q", tt.args, &stdout, tt.stdout)
		}
	}
}

// Who reads the log as JSON can read all of it, the last line of a process that fails too.
func TestJSONLog(t *testing.T) {
	previous := slog.Default()
	defer slog.SetDefault(previous)
	var stderr bytes.Buffer
	fs := Flags("test")
	if err := parse(fs, fs, []string{"--log-format", "json"}, "", io.Discard, &stderr); err != nil {
		t.Fatal(err)
	}
	slog.Info("begun", "took", time.Second)
	exitCode(context.Background(), &stderr, "test", errors.New("disk\nis full"))
	var said []string
	for line := range strings.Lines(stderr.String()) {
		var l struct{ Level, Msg, Took string }
		if err := json.Unmarshal([]byte(line), &l); err != nil {
			t.Fatalf("%q: %v", line, err)
		}
		said = append(said, l.Level+" "+l.Msg+" "+l.Took)
	}
	if want := []string{"INFO begun 1s", "ERROR disk; is full "}; !slices.Equal(said, want) {
		t.Errorf("%q, want %q", said, want)
	}
}

func TestReadSecret(t *testing.T) {
	previous := slog.Default()
	defer slog.SetDefault(previous)
	tests := []struct {
		name, content string
		mode          os.FileMode
		want          string // the secret, or
		err           string // what the error contains
		log           string // what the log contains
	}{
		{"trimmed", " 0123456789abcdef\r\n", 0o600, "0123456789abcdef", "", ""},
		{"open to others", "0123456789abcdef", 0o644, "0123456789abcdef", "", "chmod 600"},
		{"published", "development-only-0123", 0o600, "development-only-0123", "", "public development secret"},
		{"short", "0123456789abcde", 0o600, "", "15 bytes, want at least 16", ""},
		{"empty", "\n", 0o600, "", "0 bytes", ""},
		{"published as the secondary", "0123456789abcdef\ndevelopment-only-0123", 0o600, "0123456789abcdef", "", "public development secret"},
		{"long", strings.Repeat("x", MaxSecretBytes+1), 0o600, "", "more than", ""},
		{"very long", strings.Repeat("x", MaxSecretBytes*3), 0o600, "", "more than", ""},
	}
	for _, tt := range tests {
		path := filepath.Join(t.TempDir(), "secret")
		if err := os.WriteFile(path, []byte(tt.content), tt.mode); err != nil {
			t.Fatal(err)
		}
		var log bytes.Buffer
		slog.SetDefault(slog.New(slog.NewTextHandler(&log, nil)))
		got, err := ReadSecret(path)
		if got != tt.want || (err == nil) != (tt.err == "") || err != nil && !strings.Contains(err.Error(), tt.err) {
			t.Errorf("%s: %q, %v; want %q, %q", tt.name, got, err, tt.want, tt.err)
		}
		if (log.Len() > 0) != (tt.log != "") || !strings.Contains(log.String(), tt.log) {
			t.Errorf("%s: log %q, want %q", tt.name, &log, tt.log)
		}
	}
	if _, err := ReadSecret(t.TempDir()); err == nil || !strings.Contains(err.Error(), "directory") {
		t.Errorf("a directory: %v", err)
	}
	if _, err := ReadSecret("/no/such/file"); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("a missing file: %v", err)
	}
}
