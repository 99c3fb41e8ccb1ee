package backupcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/kvorum/kvorum/internal/system/process"
)

// A drill proves that a backup restores: it runs `kvorum-node restore --dry-run` in a
// temporary directory.
//
// The temporary directory holds the decrypted data, which is removed however the command ends. If this process is killed,
// kvorum-node removes the data. If kvorum-node is killed, this process removes it. If both are killed, the next trial restore
// removes it.

const drillDirPrefix = "kvorum-verify-"

// restoreDrill is one trial restore.
type restoreDrill struct {
	Backup     string
	Identities []string // files with private keys
	Until      string   // empty: the end of the backup

	Stdin          io.Reader
	Stdout, Stderr io.Writer
}

// Run restores and checks the backup.
func (d restoreDrill) Run(ctx context.Context) (err error) {
	node, err := process.FindProgram("kvorum-node")
	if err != nil {
		return err
	}
	removeAbandonedDrills(os.TempDir())
	dir, err := os.MkdirTemp("", drillDirPrefix)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	lock, err := lockDrillDir(dir, 0)
	if err != nil {
		return err
	}
	defer lock.Close()
	// --peers overrides that of a node whose settings are in the environment. Nothing listens on its address.
	args := []string{"restore", "--dry-run", "--name=verify", "--peers=verify=127.0.0.1:7000", "--data-dir=" + dir}
	if d.Until != "" {
		args = append(args, "--until="+d.Until)
	}
	for _, file := range d.Identities {
		args = append(args, "--identity="+file)
	}
	cmd := exec.CommandContext(ctx, node, append(args, "--", d.Backup)...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr, cmd.ExtraFiles = d.Stdin, d.Stdout, d.Stderr, []*os.File{lock}
	if err := cmd.Run(); ctx.Err() != nil {
		return errors.New("interrupted: the backup was not verified")
	} else if err != nil {
		return fmt.Errorf("the trial restore failed: %s", err.Error()) // kvorum-node has printed the reason
	}
	return nil
}

func lockDrillDir(path string, flags int) (*os.File, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|flags); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// removeAbandonedDrills removes the temporary directories of this user's trial restores that are no longer running. It skips empty
// directories, because a new trial restore may be about to lock them.
func removeAbandonedDrills(temp string) {
	entries, _ := os.ReadDir(temp) // if temp is unusable, the drill itself reports that
	for _, e := range entries {
		if !e.IsDir() || !strings.HasPrefix(e.Name(), drillDirPrefix) {
			continue
		}
		dir := filepath.Join(temp, e.Name())
		if lock, err := lockDrillDir(dir, syscall.LOCK_NB); err == nil {
			if names, _ := lock.Readdirnames(1); len(names) > 0 && owned(lock) {
				_ = os.RemoveAll(dir)
			}
			_ = lock.Close()
		}
	}
}

func owned(f *os.File) bool {
	var stat syscall.Stat_t
	return syscall.Fstat(int(f.Fd()), &stat) == nil && int(stat.Uid) == os.Geteuid()
}
