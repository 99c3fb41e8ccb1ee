package keycmd

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"unicode/utf8"

	"github.com/kvorum/kvorum/internal/input/syntax"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/shell"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
	"github.com/kvorum/kvorum/tools/kvorum/internal/term"
)

// EditCommand returns kvorum edit.
func EditCommand() *subcommand.Command {
	fs := subcommand.FlagSet()
	force := fs.Bool("force", false, "edit a binary value, and save one that has become empty or invalid JSON, YAML or TOML")
	return &subcommand.Command{
		Name: "edit", Args: "KEY", Summary: "change a value in an editor", Least: 1, Most: 1, Flags: fs, Signals: true,
		Example: "kvorum edit /app/config --note tuning",
		Details: "Opens the value in $VISUAL, $EDITOR or vi, and saves it only if nobody has changed the key meanwhile; otherwise the exit\n" +
			"code is 3. The key keeps its lease or TTL. A final newline that the editor adds is dropped. Text that cannot be\n" +
			"saved stays in a temporary file.\n\n" +
			"The value is checked as JSON, YAML or TOML if the key has that extension or the earlier value had that format. On a\n" +
			"terminal, edit names the line of an error and offers to open the editor again or to save anyway. Without a\n" +
			"terminal, it needs $VISUAL or $EDITOR, and does not save an invalid value.",
		Run: func(ctx context.Context, s *subcommand.Session, args []string) error {
			terminal := s.Streams
			s.DetectTerminals()
			if chosenEditor() == "" && term.Width(terminal.In) == 0 {
				return subcommand.Usagef("stdin is not a terminal, which vi needs: set $VISUAL or $EDITOR, or use %s", subcommand.Line(s, "put", append(subcommand.KeyArgs(args[0], false), "VALUE")...))
			}
			kv, err := readForEdit(ctx, s, args[0], *force)
			if err != nil {
				return err
			}
			file, err := newEditorFile(kv.Key, kv.Value)
			if err != nil {
				return err
			}
			value, err := editUntilValid(ctx, s, terminal, file, kv, *force)
			switch {
			case value == nil && errors.Is(err, os.ErrNotExist):
				file.Remove()
				return fmt.Errorf("nothing was saved: %w", err)
			case bytes.Equal(value, kv.Value) && value != nil:
				file.Remove()
				s.Logf("nothing was changed")
				return err
			}
			if err == nil {
				err = saveEdit(ctx, s, kv, value)
			}
			if err != nil {
				return fmt.Errorf("%w; your text is in %s", err, shell.Join(file.Path))
			}
			file.Remove()
			return nil
		},
	}
}

// readForEdit reads the key to edit. If the key does not exist, the result has ModRevision 0.
func readForEdit(ctx context.Context, s *subcommand.Session, key string, binary bool) (client.KeyValue, error) {
	ctx, stop := subcommand.Interruptible(ctx)
	defer stop()
	c, err := s.Connect(ctx)
	if err != nil {
		return client.KeyValue{}, subcommand.ExplainInterruption(ctx, err)
	}
	kv, err := c.Get(ctx, key)
	switch {
	case errors.Is(err, client.ErrNotFound):
		single := func(ctx context.Context, other subcommand.KeyOrPrefix) (bool, error) {
			if other.Prefix { // edit has no --prefix
				return false, nil
			}
			return subcommand.LocalKeys(c)(ctx, other)
		}
		s.Logf("%s does not exist yet%s", subcommand.KeyText(key), subcommand.FlagSelection(key, false).Hint(ctx, single))
		return client.KeyValue{Key: key}, nil
	case err == nil && !binary && (!utf8.Valid(kv.Value) || bytes.Contains(kv.Value, []byte{0})):
		err = fmt.Errorf("the value of %s is not text, and an editor may damage it: use --force", subcommand.KeyText(key))
	}
	return kv, subcommand.ExplainInterruption(ctx, err)
}

// editUntilValid runs the editor, and checks the syntax of the result. After a syntax error on a terminal, it offers to edit
// again or to save anyway. Without a terminal, it fails.
func editUntilValid(ctx context.Context, s *subcommand.Session, terminal subcommand.Streams, file *editorFile, kv client.KeyValue, force bool) ([]byte, error) {
	for {
		value, err := file.Edit(terminal.In, terminal.Out, terminal.Err)
		if err != nil || force || bytes.Equal(value, kv.Value) {
			return value, err
		}
		if len(value) == 0 {
			return value, errors.New("not saved without --force, because the value is empty")
		}
		invalid := syntax.CheckEdit(kv.Key, kv.Value, value)
		switch {
		case invalid == nil:
			return value, nil
		case s.Interactive():
			if s.Confirm(ctx, "The value is %v. Edit it again?", invalid) {
				continue
			}
			if s.Confirm(ctx, "Save it anyway?") {
				return value, nil
			}
		}
		return value, fmt.Errorf("not saved without --force, because the value is %w", invalid)
	}
}

func saveEdit(ctx context.Context, s *subcommand.Session, kv client.KeyValue, value []byte) error {
	lifetime := client.WithTTL(kv.TTL)
	if kv.Lease != 0 {
		lifetime = client.WithLease(kv.Lease)
	}
	res, err := s.Client.Put(ctx, kv.Key, value, client.IfRevision(kv.ModRevision), lifetime)
	if errors.Is(err, client.ErrCompareFailed) {
		s.Logf("somebody has changed the key meanwhile: %s", subcommand.Line(s, "log", "--patch", fmt.Sprint("--since=", kv.ModRevision+1), "--", kv.Key))
	}
	if err != nil {
		return err
	}
	return printPut(s, res, false)
}
