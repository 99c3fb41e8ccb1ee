package dev

import (
	"context"
	"fmt"
	"io"
	"os/exec"
	"strings"
)

// restore restores a backup into the directory of the first node, before any node starts. The other nodes then join that node.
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
	// Drop the rest of the output, which explains how to start the nodes.
	done, _, _ := strings.Cut(string(out), "\nStart ")
	_, err = fmt.Fprintln(stdout, done)
	return err
}
