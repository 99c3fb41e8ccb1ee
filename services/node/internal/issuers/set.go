// Package issuers verifies workload tokens: the JWTs that Kubernetes and OpenID Connect providers
// give to programs. The issuers are listed in a YAML file, which is read again when it changes.
//
// Each issuer's public keys are fetched in the background and saved in the data directory, because
// the issuer may be a Kubernetes that is stored in this cluster. Nothing waits for an issuer, except
// a token whose key is unknown. Whether a token's user exists is for the caller to check.
package issuers

import (
	"context"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/internal/flow/wait"
)

// Own is the iss claim of the JWTs that nodes issue.
const Own = "kvorum"

// reloadEvery is how often the file is read.
const reloadEvery = time.Second

// Set has the issuers of a file. A nil Set has none. Its methods may be called from any goroutine.
type Set struct {
	path     string
	dir      string // of the saved keys
	log      *slog.Logger
	file     atomic.Pointer[file]
	invalid  atomic.Pointer[error] // why the file on disk is not in effect; nil if it is
	refusals refusals
}

// file is one version of the file. It is never changed.
type file struct {
	byIssuer map[string]*issuer // by the iss claim
	digest   string
}

// Open reads the file, and the keys that are saved in a data directory. It writes and fetches nothing.
func Open(path, dataDir string, log *slog.Logger) (*Set, error) {
	s := &Set{path: path, dir: filepath.Join(dataDir, savedDir), log: log, refusals: refusals{logged: map[[2]string]time.Time{}}}
	f, err := s.read(&file{})
	if err != nil {
		return nil, fmt.Errorf("--issuers-file %s: %w", path, err)
	}
	s.file.Store(f)
	return s, nil
}

// read returns the current version of the file, which shares its unchanged issuers with old.
func (s *Set) read(old *file) (*file, error) {
	all, digest, err := read(s.path)
	if err != nil {
		return nil, err
	}
	f := &file{byIssuer: map[string]*issuer{}, digest: digest}
	for _, entry := range all {
		i := old.byIssuer[entry.Issuer]
		if i == nil || !reflect.DeepEqual(i.settings, entry) {
			if err := entry.checkFiles(); err != nil {
				return nil, fmt.Errorf("issuer %s: %w", entry.Name, err)
			}
			before := i
			i = newIssuer(entry, s.dir, s.log)
			if before != nil && before.KeysURL == entry.KeysURL && before.KeysFile == entry.KeysFile {
				i.keys = before.current() // they may be newer than the saved ones
			}
		}
		f.byIssuer[entry.Issuer] = i
	}
	return f, nil
}

// Run refreshes and saves the keys, and follows the file, until ctx ends. An invalid version of
// the file is reported and ignored. Run may be called again after it has returned.
//
// When an entry is removed or changed, disconnect gets the prefix of its users' names.
func (s *Set) Run(ctx context.Context, disconnect func(prefix string)) {
	if s == nil {
		return
	}
	running := map[*issuer]func(){}
	defer func() {
		for _, stop := range running {
			stop()
		}
	}()
	s.apply(ctx, s.file.Load(), running)
	last := s.Digest()
	for range wait.Every(ctx, reloadEvery) {
		if info, err := os.Stat(s.path); err == nil && info.Mode()&fs.ModeNamedPipe != 0 {
			continue // a pipe can be read only once, and would be empty now
		}
		old := s.file.Load()
		f, err := s.read(old)
		if err != nil {
			if before := s.invalid.Swap(&err); before == nil || (*before).Error() != err.Error() {
				s.log.Warn("the issuers file is invalid: its last valid version stays in effect", "file", s.path, "error", err)
			}
			continue
		}
		s.invalid.Store(nil)
		// A version takes effect only after it was read twice. A file that is being written may lack its entries, or an entry's
		// require.
		if f.digest != old.digest && f.digest == last {
			s.apply(ctx, f, running)
			for _, i := range old.byIssuer {
				if f.byIssuer[i.Issuer] != i {
					disconnect(i.Name + ":")
				}
			}
		}
		last = f.digest
	}
}

// apply puts a version of the file into effect. running has the function that stops each issuer.
func (s *Set) apply(ctx context.Context, f *file, running map[*issuer]func()) {
	s.file.Store(f)
	for i, stop := range running {
		if f.byIssuer[i.Issuer] != i {
			stop() // before its successor writes the same file
			delete(running, i)
		}
	}
	if err := removeSaved(s.dir, f.byIssuer); err != nil {
		s.log.Warn("cannot remove the saved keys of former issuers", "error", err)
	}
	for _, i := range f.byIssuer {
		if running[i] == nil {
			running[i] = start(ctx, i)
			if advice := i.strangers(); advice != "" {
				i.log.Warn("an issuer admits strangers", "advice", advice)
			}
		}
	}
	s.log.Info("accepting workload tokens", "issuers", len(f.byIssuer), "digest", f.digest)
}

func start(ctx context.Context, i *issuer) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() { i.run(ctx) })
	return func() {
		cancel()
		wg.Wait()
	}
}

// Digest identifies the settings that are in effect. It is empty if there are no issuers.
func (s *Set) Digest() string {
	if s == nil {
		return ""
	}
	return s.file.Load().digest
}

// CanName reports whether a user's name has the prefix of an issuer, so that a workload token can log in as that user.
func (s *Set) CanName(user string) bool {
	if s == nil {
		return false
	}
	for _, i := range s.file.Load().byIssuer {
		if strings.HasPrefix(user, i.Name+":") {
			return true
		}
	}
	return false
}

// Status describes the keys of an issuer.
type Status struct {
	Name     string
	Keys     int
	Fetched  time.Time // zero: never
	Failures int64     // of refreshes
}

// Statuses describes all issuers.
func (s *Set) Statuses() (all []Status) {
	if s == nil {
		return nil
	}
	for _, i := range s.file.Load().byIssuer {
		i.mu.Lock()
		all = append(all, Status{i.Name, len(i.keys.all), i.keys.fetched, i.failures})
		i.mu.Unlock()
	}
	return all
}
