package certs

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"crypto/subtle"
	"crypto/x509"
	"encoding/asn1"
	"fmt"
	"math/big"
	"slices"
	"strings"
	"sync"
	"time"
)

// ownCAName is the prefix of the names of the CAs that package authority creates.
const ownCAName = "Kvorum CA "

// deltaIndicator is the extension that marks a delta revocation list, which has only the changes since a full list (RFC 5280,
// 5.2.4).
var deltaIndicator = asn1.ObjectIdentifier{2, 5, 29, 27}

// distributionPoint is the extension of a revocation list that covers only some of its CA's certificates (RFC 5280, 5.2.5).
var distributionPoint = asn1.ObjectIdentifier{2, 5, 29, 28}

// The reason codes of entries that are not permanent revocations (RFC 5280, 5.3.1).
const (
	certificateHold = 6
	removeFromCRL   = 8
)

// signedList is a revocation list whose signature has been verified. It never changes.
type signedList struct {
	signer       *x509.Certificate
	signerKey    string
	partition    string   // the value of the list's distributionPoint extension, if any
	number       *big.Int // the list's CRL number; 0 if it has none
	issued, next time.Time
	base         *big.Int // the lowest number of a full list that this delta list extends; nil in a full list
	serials      []string // serial numbers that are revoked permanently
	holds        []string // serial numbers that are revoked until a later list releases them
	releases     map[string]bool
	der          []byte
}

func newSignedList(list *x509.RevocationList, signer *x509.Certificate) *signedList {
	s := &signedList{
		signer: signer, signerKey: string(signer.RawSubjectPublicKeyInfo),
		number: cmp.Or(list.Number, new(big.Int)), issued: list.ThisUpdate, next: list.NextUpdate, der: list.Raw,
		releases: map[string]bool{},
	}
	for _, e := range list.Extensions {
		if e.Id.Equal(distributionPoint) {
			s.partition = string(e.Value)
		}
		if !e.Id.Equal(deltaIndicator) {
			continue
		}
		if _, err := asn1.Unmarshal(e.Value, &s.base); err != nil {
			// The base number is unreadable. Only a full list that replaces this delta list is then known to be new enough.
			s.base = s.number
		}
	}
	for _, entry := range list.RevokedCertificateEntries {
		switch serial := entry.SerialNumber.String(); entry.ReasonCode {
		case certificateHold:
			s.holds = append(s.holds, serial)
		case removeFromCRL:
			s.releases[serial] = true
		default:
			s.serials = append(s.serials, serial)
		}
	}
	return s
}

// sameScope reports whether two revocation lists are about the same certificates.
func (s *signedList) sameScope(other *signedList) bool {
	return s.signerKey == other.signerKey && s.partition == other.partition
}

func (s *signedList) equal(other *signedList) bool { return bytes.Equal(s.der, other.der) }

// lacksBase reports whether s is a delta revocation list whose full list is missing from lists.
func (s *signedList) lacksBase(lists []*signedList) bool {
	return s.base != nil && !slices.ContainsFunc(lists, func(full *signedList) bool {
		return full.sameScope(s) && full.base == nil && full.number.Cmp(s.base) >= 0
	})
}

// revokes returns the serial numbers that s revokes. It leaves out temporary revocations (holds) that a newer list in others has
// released.
func (s *signedList) revokes(others []*signedList) []string {
	held := slices.DeleteFunc(slices.Clone(s.holds), func(serial string) bool {
		return slices.ContainsFunc(others, func(other *signedList) bool {
			return other.sameScope(s) && other.newerThan(s) && other.releases[serial]
		})
	})
	return append(held, s.serials...)
}

func (s *signedList) newerThan(other *signedList) bool {
	return cmp.Or(s.number.Cmp(other.number), s.issued.Compare(other.issued)) > 0
}

// mayUndo reports whether the revocation list s may replace the list old even if s omits some of old's entries. CAs omit the
// entries of expired certificates.
//
// Package authority never omits an entry. If one of its lists lacks an entry, that list was made in an old copy of the CA's
// directory, and must not undo anything even if it has a higher number. The lists of package authority are recognized by the name
// of their CA, and by a next update that is not due while the CA is valid.
func (s *signedList) mayUndo(old *signedList) bool {
	cumulative := strings.HasPrefix(s.signer.Subject.CommonName, ownCAName) && !s.next.Before(s.signer.NotAfter)
	deltaAfterFull := s.base != nil && old.base == nil
	releasesFinal := slices.ContainsFunc(old.serials, func(serial string) bool { return s.releases[serial] })
	return s.sameScope(old) && s.newerThan(old) && !cumulative && !deltaAfterFull && !releasesFinal
}

// covers reports whether s is a full revocation list that is newer than the list old, and permanently revokes every certificate
// in old. A list with a distribution point can replace a list without one, but not a list with another distribution point.
func (s *signedList) covers(old *signedList) bool {
	succeeds := s.sameScope(old) || (s.signerKey == old.signerKey && old.partition == "")
	if !succeeds || s.base != nil || !s.newerThan(old) || len(old.releases) > 0 {
		return false
	}
	final := slices.Sorted(slices.Values(s.serials))
	return !slices.ContainsFunc(slices.Concat(old.serials, old.holds), func(serial string) bool {
		_, found := slices.BinarySearch(final, serial)
		return !found
	})
}

// verifiedCRL has the revocations that are in effect. It never changes.
type verifiedCRL struct {
	lists       []*signedList // the lists in the file, followed by the earlier lists that stay in effect
	kept        int           // the number of earlier lists that stay in effect
	missing     int           // the number of revocations that the file lacks, and only earlier lists have
	revoked     map[revocation]bool
	byCA        map[string]*revokedByCA // by the CA's key
	due         time.Time               // the earliest next update of a list in the file
	missingBase *big.Int                // the number of the full list that a delta list needs, if the file lacks that list
	skipped     []string                // the issuers of the lists in Files.GatewaysCRL that do not apply

	shared func() (text []byte, digest string) // see Source.Revocations
}

// revokedByCA summarises the revocation lists of one CA.
type revokedByCA struct {
	newest *signedList // the newest list in the file; if the file has none, an earlier list that stays in effect
	count  int
	digest [sha256.Size]byte // a digest of the revoked serial numbers, independent of their order
}

// combine computes the revocations in effect, from the revocation lists in a file and the lists that were in effect earlier. An
// earlier list stays in effect if its CA is in cas, unless a list in the file is allowed to undo it (see mayUndo), or another
// list has all its revocations (see covers). A delta list without its base list can revoke certificates, but cannot release any.
func combine(file, earlier []*signedList, cas []*x509.Certificate) *verifiedCRL {
	v := &verifiedCRL{revoked: map[revocation]bool{}, byCA: map[string]*revokedByCA{}}
	v.shared = sync.OnceValues(func() ([]byte, string) {
		text := v.encode()
		return text, fmt.Sprintf("%x", sha256.Sum256(text))
	})
	trusted := func(list *signedList) bool {
		return slices.ContainsFunc(cas, func(ca *x509.Certificate) bool { return string(ca.RawSubjectPublicKeyInfo) == list.signerKey })
	}
	complete := slices.DeleteFunc(slices.Clone(file), func(list *signedList) bool { return list.lacksBase(file) })
	var kept []*signedList
	all := slices.Concat(file, earlier)
	for _, old := range earlier {
		if !trusted(old) || slices.ContainsFunc(slices.Concat(file, kept), old.equal) {
			continue
		}
		undone := slices.ContainsFunc(complete, func(list *signedList) bool { return list.mayUndo(old) })
		if !undone && !slices.ContainsFunc(all, func(list *signedList) bool { return list.covers(old) }) {
			kept = append(kept, old)
		}
	}
	v.lists, v.kept = slices.Concat(file, kept), len(kept)
	complete = append(complete, slices.DeleteFunc(slices.Clone(kept), func(list *signedList) bool { return list.lacksBase(v.lists) })...)
	for _, list := range file {
		ca := v.add(list, list.revokes(complete))
		if list.newerThan(ca.newest) {
			ca.newest = list
		}
		if trusted(list) && list.lacksBase(file) {
			v.missingBase = list.base
		}
		// Nobody updates the list of an expired CA, so it never counts as overdue.
		if trusted(list) && !list.next.IsZero() && (v.due.IsZero() || list.next.Before(v.due)) {
			v.due = list.next
		}
	}
	inFile := len(v.revoked)
	for _, old := range kept {
		v.add(old, old.revokes(complete))
	}
	v.missing = len(v.revoked) - inFile
	return v
}

func (v *verifiedCRL) add(list *signedList, serials []string) *revokedByCA {
	ca := cmp.Or(v.byCA[list.signerKey], &revokedByCA{newest: list})
	v.byCA[list.signerKey] = ca
	for _, serial := range serials {
		if r := (revocation{list.signerKey, serial}); !v.revoked[r] {
			v.revoked[r] = true
			ca.count++
			sum := sha256.Sum256([]byte(serial))
			subtle.XORBytes(ca.digest[:], ca.digest[:], sum[:])
		}
	}
	return ca
}

// keeping returns a copy of v that also takes the given earlier revocation lists into account, by the rules of combine.
// v may be nil.
func (v *verifiedCRL) keeping(earlier []*signedList, cas []*x509.Certificate) *verifiedCRL {
	if v == nil {
		return combine(nil, earlier, cas)
	}
	n := len(v.lists) - v.kept
	more := combine(v.lists[:n], slices.Concat(v.lists[n:], earlier), cas)
	more.skipped = v.skipped
	return more
}

// inEffect returns all revocation lists that are in effect. v may be nil.
func (v *verifiedCRL) inEffect() []*signedList {
	if v == nil {
		return nil
	}
	return v.lists
}

// overdue reports whether the next update of a revocation list was due before now. v may be nil.
func (v *verifiedCRL) overdue(now time.Time) bool {
	return v != nil && !v.due.IsZero() && v.due.Before(now)
}
