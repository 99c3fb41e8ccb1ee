package dev

import (
	"cmp"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/kvorum/kvorum/internal/system/atomicfile"
	"github.com/kvorum/kvorum/internal/system/freeport"
)

// savedLayout is the content of dev.json. For its fields, see layout.
type savedLayout struct {
	Nodes  []nodePorts `json:"nodes"`
	Former int         `json:"former,omitempty"`
	Joined int         `json:"joined,omitempty"`
	Secure bool        `json:"secure,omitempty"`
}

const (
	savedFile  = "dev.json"
	lockFile   = "dev.lock"
	secretFile = "secret"
)

// openLayout creates or reuses the data directory. It locks the directory and reserves the ports until unlock is called.
func openLayout(opts options) (l *layout, unlock func(), err error) {
	dir, err := filepath.Abs(opts.dataDir)
	if err != nil {
		return nil, nil, err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, nil, fmt.Errorf("data directory: %w", err)
	}
	unlockDir, err := lock(dir)
	if err != nil {
		return nil, nil, err
	}
	ports := new(freeport.Set)
	release := func() {
		ports.Close()
		unlockDir()
	}
	defer func() {
		if err != nil {
			release()
		}
	}()
	l = &layout{dir: dir, host: opts.clientHost, fanouts: opts.fanouts, etcd: opts.etcdPort, console: opts.consolePort, secure: opts.secure, reserved: ports}
	if r, err := readRequest(dir); opts.nodes == 0 && err == nil && !r.Done {
		opts.nodes = r.Nodes // finish a resize that the previous kvorum dev did not complete
	}
	if err := l.load(opts.nodes); err != nil {
		return nil, nil, err
	}
	if strays := l.strays(processes()); len(strays) > 0 {
		return nil, nil, errors.New(describe(strays))
	}
	if err := l.choosePorts(opts, 0); err != nil {
		return nil, nil, err
	}
	if err := l.save(); err != nil {
		return nil, nil, err
	}
	if err := l.saveSecrets(0); err != nil {
		return nil, nil, err
	}
	return l, release, request{Done: true}.write(dir)
}

// errInUse means that another kvorum dev has locked the data directory.
var errInUse = errors.New("another kvorum dev is using")

// lock keeps any other kvorum dev from using the data directory until unlock is called.
func lock(dir string) (unlock func(), err error) {
	f, err := os.OpenFile(filepath.Join(dir, lockFile), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, fmt.Errorf("data directory: %w", err)
	}
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		f.Close()
		return nil, fmt.Errorf("%w %s: stop it or choose another --data-dir; to resize its cluster, pass --nodes", errInUse, dir)
	}
	return func() { f.Close() }, nil
}

// load reads dev.json, or sets up a new cluster if that file does not exist. It then resizes the cluster, unless nodes is 0.
func (l *layout) load(nodes int) error {
	path := filepath.Join(l.dir, savedFile)
	raw, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		l.ports = make([]nodePorts, cmp.Or(nodes, defaultNodes))
		return nil
	}
	if err != nil {
		return err
	}
	var s savedLayout
	err = json.Unmarshal(raw, &s)
	if err == nil && (len(s.Nodes) <= max(s.Former, s.Joined) || min(s.Former, s.Joined) < 0) {
		err = errors.New("inconsistent node counts")
	}
	if err != nil {
		return fmt.Errorf("cannot read %s (%w): restore it, or choose another --data-dir", path, err)
	}
	l.ports, l.former, l.joined, l.secure = s.Nodes, s.Former, s.Joined, l.secure || s.Secure
	if nodes == 0 {
		return nil
	}
	return l.resize(nodes)
}

// save writes dev.json, and creates the nodes' directories and the cluster secret unless they exist.
func (l *layout) save() error {
	if err := write(filepath.Join(l.dir, savedFile), savedLayout{l.ports, l.former, l.joined, l.secure}); err != nil {
		return err
	}
	for i := range l.nodes() {
		if err := os.MkdirAll(l.folder(i), 0o700); err != nil {
			return err
		}
	}
	random := make([]byte, 32)
	rand.Read(random)
	return writeOnce(l.secret(), hex.EncodeToString(random))
}

// writeOnce creates a file with one line, readable only by its owner. It does nothing if the file exists.
func writeOnce(path, line string) error {
	if err := atomicfile.WriteNew(path, []byte(line+"\n")); !errors.Is(err, fs.ErrExist) {
		return err
	}
	return nil
}

// write atomically replaces a file with content in JSON.
func write(path string, content any) error {
	raw, err := json.MarshalIndent(content, "", "  ")
	if err != nil {
		return err
	}
	return atomicfile.Replace(path, append(raw, '\n'))
}
