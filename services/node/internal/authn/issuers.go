package authn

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

// ownIssuer is the iss claim of the JWTs that nodes issue.
const ownIssuer = "kvorum"

// issuersReloadEvery is how often --issuers-file is read.
const issuersReloadEvery = time.Second

// Issuers holds the token issuers that are listed in --issuers-file. A nil Issuers has none. Its methods may be called from any
// goroutine.
type Issuers struct {
	path     string
	dir      string // the directory of the saved keys
	log      *slog.Logger
	file     atomic.Pointer[issuersFile]
	invalid  atomic.Pointer[error] // why the file on disk is not in effect; nil if it is
	refusals tokenRefusals
}

// issuersFile is one parsed version of --issuers-file. It is never changed.
type issuersFile struct {
	byIssuer map[string]*issuer // by the iss claim
	digest   string
}

// OpenIssuers reads the issuers file at path, and the issuers' keys that are saved in dataDir. It writes and fetches nothing.
func OpenIssuers(path, dataDir string, log *slog.Logger) (*Issuers, error) {
	s := &Issuers{path: path, dir: filepath.Join(dataDir, savedKeysDir), log: log, refusals: tokenRefusals{logged: map[[2]string]time.Time{}}}
	f, err := s.read(&issuersFile{})
	if err != nil {
		return nil, fmt.Errorf("--issuers-file %s: %w", path, err)
	}
	s.file.Store(f)
	return s, nil
}

// read parses the issuers file again. The result reuses the issuers of old whose entries have not changed.
func (s *Issuers) read(old *issuersFile) (*issuersFile, error) {
	all, digest, err := readIssuers(s.path)
	if err != nil {
		return nil, err
	}
	f := &issuersFile{byIssuer: map[string]*issuer{}, digest: digest}
	for _, entry := range all {
		i := old.byIssuer[entry.Issuer]
		if i == nil || !reflect.DeepEqual(i.issuerSettings, entry) {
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
func (s *Issuers) Run(ctx context.Context, disconnect func(prefix string)) {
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
	for range wait.Every(ctx, issuersReloadEvery) {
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
func (s *Issuers) apply(ctx context.Context, f *issuersFile, running map[*issuer]func()) {
	s.file.Store(f)
	for i, stop := range running {
		if f.byIssuer[i.Issuer] != i {
			stop() // before the issuer's new version saves its keys to the same file
			delete(running, i)
		}
	}
	if err := removeSavedKeys(s.dir, f.byIssuer); err != nil {
		s.log.Warn("cannot remove the saved keys of former issuers", "error", err)
	}
	for _, i := range f.byIssuer {
		if running[i] == nil {
			running[i] = startIssuer(ctx, i)
		}
	}
	s.log.Info("accepting workload tokens", "issuers", len(f.byIssuer), "digest", f.digest)
}

func startIssuer(ctx context.Context, i *issuer) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() { i.run(ctx) })
	return func() {
		cancel()
		wg.Wait()
	}
}

// Digest identifies the settings that are in effect. It is empty if there are no issuers.
func (s *Issuers) Digest() string {
	if s == nil {
		return ""
	}
	return s.file.Load().digest
}

// CanName reports whether a user's name has the prefix of an issuer, so that a workload token can log in as that user.
func (s *Issuers) CanName(user string) bool {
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

// IssuerStatus describes the keys of an issuer.
type IssuerStatus struct {
	Name     string
	Keys     int
	Fetched  time.Time // zero: never
	Failures int64     // the number of failed refreshes
}

// Statuses describes all issuers.
func (s *Issuers) Statuses() (all []IssuerStatus) {
	if s == nil {
		return nil
	}
	for _, i := range s.file.Load().byIssuer {
		i.mu.Lock()
		all = append(all, IssuerStatus{i.Name, len(i.keys.all), i.keys.fetched, i.failures})
		i.mu.Unlock()
	}
	return all
}
