package certs_test

import (
	"crypto"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/pem"
	"fmt"
	"log/slog"
	"math/big"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/certs"
	"github.com/kvorum/kvorum/internal/testkit/must"
)

// A program sees several files in turn: by reloading, by restarting, or by fetching each but the last from a node.
func TestHistoriesOfLists(t *testing.T) {
	const none, compromised, hold, release = 0, 1, 6, 8
	ca := newCA(t)
	files, signer := issue(t, ca, certs.Node, "node-1"), pair(t, ca.Files())
	// list is a delta list unless base is 0. It names one certificate for a reason.
	list := func(number, base int64, reason int, extensions ...pkix.Extension) []byte {
		l := &x509.RevocationList{Number: big.NewInt(number), NextUpdate: time.Now().Add(time.Hour), ExtraExtensions: extensions}
		if base > 0 {
			l.ExtraExtensions = append(l.ExtraExtensions, pkix.Extension{Id: []int{2, 5, 29, 27}, Critical: true, Value: must.In(t).Get(asn1.Marshal(base))})
		}
		if reason != none {
			l.RevokedCertificateEntries = []x509.RevocationListEntry{{SerialNumber: big.NewInt(3), RevocationTime: time.Now(), ReasonCode: reason}}
		}
		der := must.In(t).Get(x509.CreateRevocationList(rand.Reader, l, signer.Leaf, signer.PrivateKey.(crypto.Signer)))
		return pem.EncodeToMemory(&pem.Block{Type: "X509 CRL", Bytes: der})
	}
	users := pkix.Extension{Id: []int{2, 5, 29, 28}, Critical: true, Value: []byte{0x30, 3, 0x81, 1, 0xff}}
	cas := pkix.Extension{Id: []int{2, 5, 29, 28}, Critical: true, Value: []byte{0x30, 3, 0x82, 1, 0xff}}
	held, heldUser, ofCAs := list(10, 0, hold), list(10, 0, hold, users), list(12, 0, none, cas)
	released := slices.Concat(held, list(11, 10, release))
	type history [][]byte
	for name, c := range map[string]struct {
		files history
		want  string
	}{
		"an older hold does not replace a revocation": {history{list(12, 0, compromised), held, released}, "1 revoked, 1 kept, number 11"},
		"an older hold does not replace a later hold": {history{list(12, 0, hold), held, released}, "1 revoked, 1 kept, number 11"},
		"a released hold stays released":              {history{released, list(9, 0, none), list(8, 0, none)}, "0 revoked, 0 kept, number 8"},
		"a hold in an older file stays released":      {history{released, held}, "0 revoked, 0 kept, number 10"},
		"an older file revokes under its own number":  {history{list(12, 0, none), held}, "1 revoked, 0 kept, number 10"},
		"another partition undoes nothing":            {history{list(10, 0, compromised, users), slices.Concat(list(8, 0, none, users), ofCAs)}, "1 revoked, 1 kept, number 12"},
		"another partition releases nothing":          {history{slices.Concat(heldUser, ofCAs, list(13, 12, release, cas))}, "1 revoked, 0 kept, number 13"},
		"another partition does not end a release":    {history{slices.Concat(heldUser, list(11, 10, release, users)), ofCAs}, "0 revoked, 0 kept, number 12"},
		"the same partition undoes":                   {history{list(10, 0, compromised, users), list(11, 0, none, users)}, "0 revoked, 0 kept, number 11"},
		"another partition takes nothing over":        {history{list(10, 0, compromised, users), list(11, 0, compromised, cas), ofCAs}, "1 revoked, 1 kept, number 12"},
		"a new partition takes the entries over":      {history{list(10, 0, compromised), list(11, 0, compromised, users), list(12, 0, none, users)}, "0 revoked, 0 kept, number 12"},
	} {
		saved := filepath.Join(t.TempDir(), "saved")
		files.CRL = temp(t, c.files[0])
		running, _ := load(t, files)
		var restarted, merged *certs.Source
		for _, file := range c.files {
			text, _ := running.Revocations()
			must.WriteFile(t, files.CRL, file)
			restarted, _ = load(t, files)
			must.OK(t, restarted.RestoreRevocations(saved))
			must.OK(t, restarted.SaveRevocations(saved))
			merged, _ = load(t, files)
			must.OK(t, merged.MergeRevocations(text))
		}
		for when, s := range map[string]*certs.Source{"running": running, "restarted": restarted, "merged": merged} {
			trust := s.Trust()
			if got := fmt.Sprintf("%d revoked, %d kept, number %v", trust.CAs[0].Revoked, trust.Kept, trust.CAs[0].Number); got != c.want {
				t.Errorf("%s, %s: %s, want %s", name, when, got, c.want)
			}
		}
	}
	files.CRL = temp(t, slices.Concat(heldUser, ofCAs, list(13, 12, release, users)))
	if _, err := files.Load(slog.New(slog.DiscardHandler)); !strings.Contains(text(err), "lacks its full list") {
		t.Errorf("another partition is the base of a delta list: %v", err)
	}
}

func TestUnreadableSavedListsAreRefused(t *testing.T) {
	ca := newCA(t)
	files := issue(t, ca, certs.Node, "node-1")
	list := revocationList(t, ca)
	files.CRL = temp(t, list)
	flipped := must.In(t).Get(certs.ReadCRL(files.CRL))[0].Raw
	flipped[len(flipped)-1] ^= 1
	for name, content := range map[string][]byte{"empty": {}, "truncated": list[:len(list)/2], "a changed bit": flipped} {
		saved := temp(t, content)
		s, _ := load(t, files)
		if s.RestoreRevocations(saved) == nil {
			t.Errorf("%s: the file is accepted", name)
		}
	}
}

func TestSavedListsApplyWithoutAFile(t *testing.T) {
	ca := newCA(t)
	files, bad, good := issue(t, ca, certs.Node, "node-1"), pair(t, issue(t, ca, certs.User, "bad")), pair(t, issue(t, ca, certs.User, "good"))
	saved, _, err := ca.Revoke("bad")
	must.OK(t, err)
	files.CA = temp(t, must.ReadFile(t, files.CA))
	s, _ := load(t, files)
	must.OK(t, s.RestoreRevocations(saved))
	for _, when := range []string{"at the start", "after a reload"} {
		config := configOrFatal(t)(s.MutualConfig())
		if err := connect(t, config, presenting(bad)).serverErr; !strings.Contains(text(err), "is revoked") {
			t.Errorf("%s: the handshake ends with %v", when, err)
		}
		must.OK(t, connect(t, config, presenting(good)).serverErr)
		must.WriteFile(t, files.CA, slices.Concat(must.ReadFile(t, files.CA), must.ReadFile(t, newCA(t).Files().CA)))
	}
}

// A list in DER is within its limit of 64 MiB, but its copy in PEM is not.
func TestLargeListIsRestored(t *testing.T) {
	ca := newCA(t)
	files, signer := issue(t, ca, certs.Node, "node-1"), pair(t, ca.Files())
	list := &x509.RevocationList{
		Number: big.NewInt(10), NextUpdate: time.Now().Add(time.Hour),
		RevokedCertificateEntries: []x509.RevocationListEntry{{SerialNumber: big.NewInt(3), RevocationTime: time.Now()}},
		ExtraExtensions:           []pkix.Extension{{Id: []int{2, 999, 1}, Value: make([]byte, 48<<20)}},
	}
	files.CRL = temp(t, must.In(t).Get(x509.CreateRevocationList(rand.Reader, list, signer.Leaf, signer.PrivateKey.(crypto.Signer))))
	saved := filepath.Join(t.TempDir(), "saved")
	s, _ := load(t, files)
	must.OK(t, s.SaveRevocations(saved))
	files.CRL = temp(t, revocationList(t, ca))
	s, _ = load(t, files)
	must.OK(t, s.RestoreRevocations(saved))
	if kept := s.Trust().Kept; kept != 1 {
		t.Errorf("%d revocations are kept, want 1", kept)
	}
}
