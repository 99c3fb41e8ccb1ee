package certs

import (
	"cmp"
	"crypto/sha256"
	"crypto/subtle"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"math/big"
	"slices"
	"strings"
	"time"
)

// ownCAName begins the names of the CAs that package authority makes.
const ownCAName = "Kvorum CA "

// deltaIndicator is the extension of a list that has only the changes since a full one (RFC 5280, 5.2.4).
var deltaIndicator = asn1.ObjectIdentifier{2, 5, 29, 27}

// signedList is a revocation list whose signature has been verified. It never changes.
type signedList struct {
	signer       *x509.Certificate
	signerKey    string
	number       *big.Int // 0 if it has none
	issued, next time.Time
	delta        bool
	serials      []string
	der          []byte
}

func newSignedList(list *x509.RevocationList, signer *x509.Certificate) *signedList {
	s := &signedList{
		signer: signer, signerKey: string(signer.RawSubjectPublicKeyInfo),
		number: cmp.Or(list.Number, new(big.Int)), issued: list.ThisUpdate, next: list.NextUpdate, der: list.Raw,
		delta: slices.ContainsFunc(list.Extensions, func(e pkix.Extension) bool { return e.Id.Equal(deltaIndicator) }),
	}
	for _, entry := range list.RevokedCertificateEntries {
		s.serials = append(s.serials, entry.SerialNumber.String())
	}
	return s
}

func (s *signedList) newerThan(other *signedList) bool {
	return cmp.Or(s.number.Cmp(other.number), s.issued.Compare(other.issued)) > 0
}

// mayUndo reports whether a list may omit the entries of another, as CAs do for expired certificates.
//
// Package authority never omits any, so there a higher number proves nothing: the list was made in an
// old copy of the CA's directory. Its lists are those that need no update while their CA is valid.
func (s *signedList) mayUndo(old *signedList) bool {
	cumulative := strings.HasPrefix(s.signer.Subject.CommonName, ownCAName) && !s.next.Before(s.signer.NotAfter)
	return s.signerKey == old.signerKey && s.newerThan(old) && !cumulative && (!s.delta || old.delta)
}

// verifiedCRL has the revocations that are in effect. It never changes.
type verifiedCRL struct {
	lists   []*signedList // those in the file, and then the kept ones
	kept    int           // earlier lists that stay in effect
	missing int           // revocations that only they have
	revoked map[revocation]bool
	byCA    map[string]*revokedByCA // by the CA's key
	due     time.Time               // the earliest next update of a list in the file
	skipped []string                // the issuers of the lists in Files.GatewaysCRL that do not apply
}

// revokedByCA summarises the lists of one CA.
type revokedByCA struct {
	newest *signedList
	count  int
	digest [sha256.Size]byte // of the serial numbers, in any order
}

// combine puts the lists of a file into effect. An earlier list stays if its CA is among cas, and the file
// lacks some of its entries without having a list that may undo them.
func combine(file, earlier []*signedList, cas []*x509.Certificate) *verifiedCRL {
	v := &verifiedCRL{revoked: map[revocation]bool{}, byCA: map[string]*revokedByCA{}}
	trusted := func(list *signedList) bool {
		return slices.ContainsFunc(cas, func(ca *x509.Certificate) bool { return string(ca.RawSubjectPublicKeyInfo) == list.signerKey })
	}
	for _, list := range file {
		v.add(list)
		// Nobody updates the list of an expired CA, so that is not warned of.
		if trusted(list) && !list.next.IsZero() && (v.due.IsZero() || list.next.Before(v.due)) {
			v.due = list.next
		}
	}
	inFile := len(v.revoked)
	for _, old := range earlier {
		lacking := slices.ContainsFunc(old.serials, func(serial string) bool { return !v.revoked[revocation{old.signerKey, serial}] })
		if lacking && trusted(old) && !slices.ContainsFunc(file, func(list *signedList) bool { return list.mayUndo(old) }) {
			v.add(old)
			v.kept++
		}
	}
	v.missing = len(v.revoked) - inFile
	return v
}

func (v *verifiedCRL) add(list *signedList) {
	ca := cmp.Or(v.byCA[list.signerKey], &revokedByCA{newest: list})
	if list.newerThan(ca.newest) {
		ca.newest = list
	}
	v.lists, v.byCA[list.signerKey] = append(v.lists, list), ca
	for _, serial := range list.serials {
		if r := (revocation{list.signerKey, serial}); !v.revoked[r] {
			v.revoked[r] = true
			ca.count++
			sum := sha256.Sum256([]byte(serial))
			subtle.XORBytes(ca.digest[:], ca.digest[:], sum[:])
		}
	}
}

// keeping returns the result of combine with further earlier lists.
func (v *verifiedCRL) keeping(earlier []*signedList, cas []*x509.Certificate) *verifiedCRL {
	n := len(v.lists) - v.kept
	more := combine(v.lists[:n], slices.Concat(v.lists[n:], earlier), cas)
	more.skipped = v.skipped
	return more
}

// inEffect returns all lists. v may be nil.
func (v *verifiedCRL) inEffect() []*signedList {
	if v == nil {
		return nil
	}
	return v.lists
}

// overdue reports whether a list should have been replaced by now. v may be nil.
func (v *verifiedCRL) overdue(now time.Time) bool {
	return v != nil && !v.due.IsZero() && v.due.Before(now)
}
