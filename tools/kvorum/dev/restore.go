package dev

import (
	"context"
	"fmt"
	"io"
	"os/exec"
	"strings"
)

// restore fills the folder of the first node from a backup, before any node starts. The
// others join it.
func (l *layout) restore(ctx context.Context, program, backup string, identities []string, stdout, stderr io.Writer) error {
	args := append([]string{"restore", backup}, l.identity(0)...)
	for _, file := range identities {
		args = append(args, "--identity="+file)
	}
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Stderr = stderr
	out, err := cmd.Output()
	if err != nil {
		return fmt.Errorf("%s was not restored: %w", backup, err)
	}
	// What follows tells how to start the nodes.
	done, _, _ := strings.Cut(string(out), "\nStart ")
	_, err = fmt.Fprintln(stdout, done)
	return err
}
