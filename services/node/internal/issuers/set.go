// Package issuers verifies workload tokens: the JWTs that Kubernetes and OpenID Connect providers
// give to programs. The issuers are listed in a YAML file, which is read again when it changes.
//
// Each issuer's public keys are fetched in the background. They are saved in the data directory, because the issuer may be a
// Kubernetes API server that stores its data in this cluster. Nothing waits for an issuer, except the verification of a token
// whose key is unknown. The caller must check whether a token's user exists.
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

	"github.com/kvorum/kvorum/libs/shared/wait"
)

// Own is the iss claim of the JWTs that nodes issue.
const Own = "kvorum"

// reloadEvery is how often --issuers-file is read.
const reloadEvery = time.Second

// Set holds the token issuers that are listed in --issuers-file. A nil Set has none. Its methods may be called from any
// goroutine.
type Set struct {
	path     string
	dir      string // the directory of the saved keys
	log      *slog.Logger
	file     atomic.Pointer[file]
	invalid  atomic.Pointer[error] // why the file on disk is not in effect; nil if it is
	refusals refusals
}

// file is one parsed version of --issuers-file. It is never changed.
type file struct {
	byIssuer map[string]*issuer // by the iss claim
	digest   string
}

// Open reads the issuers file at path, and the issuers' keys that are saved in dataDir. It writes and fetches nothing.
func Open(path, dataDir string, log *slog.Logger) (*Set, error) {
	s := &Set{path: path, dir: filepath.Join(dataDir, savedDir), log: log, refusals: refusals{logged: map[[2]string]time.Time{}}}
	f, err := s.read(&file{})
	if err != nil {
		return nil, fmt.Errorf("--issuers-file %s: %w", path, err)
	}
	s.file.Store(f)
	return s, nil
}

// read parses the issuers file again. The result reuses the issuers of old whose entries have not changed.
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
				i.keys = before.current() // the keys in memory may be newer than the saved keys
			}
		}
		f.byIssuer[entry.Issuer] = i
	}
	return f, nil
}

// Run refreshes and saves the issuers' keys, and reloads the issuers file when it changes, until ctx ends. An invalid version of
// the file is reported and ignored. Run may be called again after it has returned.
//
// When an issuer's entry is removed or changed, Run calls disconnect with the prefix of the names of that issuer's users.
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
		// A new version of the issuers file takes effect only after two consecutive reads have found it. A file that is still
		// being written may lack entries, or the require setting of an entry.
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

// apply puts a version of the issuers file into effect. running maps each issuer whose keys are being refreshed to the function
// that stops the refreshing.
func (s *Set) apply(ctx context.Context, f *file, running map[*issuer]func()) {
	s.file.Store(f)
	for i, stop := range running {
		if f.byIssuer[i.Issuer] != i {
			stop() // before the issuer's new version saves its keys to the same file
			delete(running, i)
		}
	}
	if err := removeSaved(s.dir, f.byIssuer); err != nil {
		s.log.Warn("cannot remove the saved keys of former issuers", "error", err)
	}
	for _, i := range f.byIssuer {
		if running[i] == nil {
			running[i] = start(ctx, i)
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
	Failures int64     // the number of failed refreshes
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
