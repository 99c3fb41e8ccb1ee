package certs

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// reloadEvery is the shortest interval between two checks of the files.
const reloadEvery = time.Second

// Source has the newest valid content of a set of Files. It is safe for concurrent use.
type Source struct {
	files    Files
	log      *slog.Logger
	newest   atomic.Pointer[loaded]
	node     atomic.Bool                 // a reload must find a node certificate in Files.Cert
	service  bool                        // a user's certificate in Files.Cert is refused: see LoadNATS
	accepted *sync.Map                   // keys are *accepted
	failure  atomic.Pointer[error]       // the result of the last reload
	saved    atomic.Pointer[verifiedCRL] // see SaveRevocations

	reloading sync.Mutex // guards the following fields
	every     time.Duration
	checkedAt time.Time
	warned    string // the last warning
	crl       *crlCache
}

// Load reads the files, and fails if they are not valid. The Source then follows their changes.
func (f Files) Load(log *slog.Logger) (*Source, error) {
	f = f.resolved()
	now, crl := time.Now(), new(crlCache)
	l, err := f.load(crl, nil, now)
	if err != nil {
		return nil, err
	}
	if l.crl != nil && l.crl.missingBase != nil { // a reload accepts this, because the earlier lists then stay in effect
		return nil, fmt.Errorf("--crl-file: a delta list in %s lacks its full list, so revoked certificates would work: "+
			"add the CA's full list number %v, or a later one", f.CRL, l.crl.missingBase)
	}
	s := &Source{files: f, log: log, accepted: new(sync.Map), every: reloadEvery, checkedAt: now, crl: crl}
	s.newest.Store(l)
	s.warnOfSkipped(l)
	s.warn(l.warning(now))
	return s, nil
}

// current returns the loaded files for a handshake, and first reloads them if that is due. While one handshake reloads the files,
// other handshakes use the previous content instead of waiting for the disk.
func (s *Source) current() *loaded {
	if s.reloading.TryLock() {
		defer s.reloading.Unlock()
		if now := time.Now(); now.Sub(s.checkedAt) >= s.every {
			s.checkedAt = now
			s.look(now)
		}
	}
	return s.newest.Load()
}

// look reloads all files. It does not compare sizes and modification times first, because those can stay the same when the
// content changes, and because reading the files takes less time than a handshake. For a large revocation list, see crlCache.
func (s *Source) look(now time.Time) {
	s.crl.inEffect = s.newest.Load().crl.inEffect()
	l, err := s.files.load(s.crl, s.newest.Load(), now)
	if err == nil && s.node.Load() && !l.verifiesLike(s.newest.Load(), now) {
		err = l.verifyNode(l.chain)
	}
	if err == nil && s.service {
		err = l.verifyService()
	}
	s.failure.Store(&err)
	if err != nil {
		level := slog.LevelWarn
		if s.files.CRL != "" {
			level = slog.LevelError // an error, because new revocations may not take effect
		}
		s.tell(level, "cannot reload the TLS files, keeping the previous ones: "+err.Error())
		s.reloadRevocations(now)
		return
	}
	if before := s.newest.Load(); !l.same(before) {
		l.removals = before.removals
		if !l.hasCAsOf(before) || l.revokesMoreThan(before) {
			l.removals++
		}
		s.newest.Store(l)
		s.log.Info("reloaded the TLS files; new connections use them", "cert", s.files.Cert, "ca", s.files.CA)
		s.warnOfSkipped(l)
		s.warnOfKept(l)
	}
	s.warn(l.warning(now))
}

// reloadRevocations applies new revocations while the other files cannot be reloaded, for example because the program's own
// certificate has expired. Revocations still matter then: established connections outlive the certificate, and some clients do
// not check its expiry. The certificate and the CAs stay the same, except that revoked CAs are dropped.
func (s *Source) reloadRevocations(now time.Time) {
	before, fresh := s.newest.Load(), &loaded{files: s.files}
	if s.files.CRL == "" || fresh.loadTrust(s.crl, before, now) != nil || !fresh.revokesMoreThan(before) {
		return
	}
	l := *before
	l.crl = fresh.crl.keeping(before.crl.lists, slices.Concat(before.cas, fresh.cas))
	l.dropRevokedCAs()
	l.removals++
	s.newest.Store(&l)
	s.log.Info("applied new revocations", "crl", s.files.CRL)
}

// warnOfSkipped logs the revocation lists that were skipped because no trusted CA has signed them. It does not use s.warn, which
// remembers only one warning and is needed for the warnings about expiry.
func (s *Source) warnOfSkipped(l *loaded) {
	if l.crl != nil && len(l.crl.skipped) > 0 {
		s.log.Warn("a revocation list of the gateways does not apply to this program, because no CA in its --ca-file has signed it: "+
			"to revoke certificates here, set --crl-file (in the Helm chart, tls.crl)", "issuers", l.crl.skipped, "crl", s.files.CRL, "ca", s.files.CA)
	}
}

func (s *Source) warnOfKept(l *loaded) {
	switch {
	case l.crl == nil || l.crl.missing == 0:
	case s.files.CRL == "":
		s.log.Warn("earlier revocations stay in effect, but new ones need --crl-file", "revocations", l.crl.missing)
	default:
		s.log.Error("the revocation list lacks earlier revocations, which stay in effect: install the current list", "crl", s.files.CRL, "revocations", l.crl.missing)
	}
}

func (s *Source) warn(text string) { s.tell(slog.LevelWarn, text) }

// tell logs a problem, unless it is the same as the previously logged problem.
func (s *Source) tell(level slog.Level, text string) {
	if text != "" && text != s.warned {
		s.log.Log(context.Background(), level, text)
	}
	s.warned = text
}
