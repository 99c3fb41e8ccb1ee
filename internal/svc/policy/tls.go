package policy

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/certs"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// SetListener reports what a program requires of its clients' connections. source is nil without TLS.
func SetListener(p *kvpb.Policy, source *certs.Source, allowPlain, clientCertAuth bool) {
	SetIf(p, CertFile, source != nil)
	SetIf(p, ClientCertAuth, clientCertAuth)
	if source == nil {
		return
	}
	t := source.Trust()
	SetIf(p, AllowPlain, allowPlain)
	Set(p, TLSMinVersion, cmp.Or(t.Files.MinVersion, "TLS1.2"))
	SetTrust(p, t)
}

// SetTrust reports the CAs and revocations that are in effect, and the problems of their files.
func SetTrust(p *kvpb.Policy, t certs.Trust) {
	var ids []string
	for _, c := range t.CAs {
		ca := &kvpb.TrustedCA{Id: Digest(string(c.Certificate.RawSubjectPublicKeyInfo)), Name: printable(c.Certificate.Subject.CommonName, valueBytesMax)}
		if c.Number != nil {
			ca.Revoked, ca.RevokedDigest = uint64(c.Revoked), hex.EncodeToString(c.Digest[:8])
			ca.CrlNumber, ca.CrlTimeMillis = printable(c.Number.String(), valueBytesMax), c.Issued.UnixMilli()
		}
		if !slices.Contains(ids, ca.Id) { // a renewed CA is the same CA
			ids, p.Cas = append(ids, ca.Id), append(p.Cas, ca)
		}
	}
	// CAs with a revocation list come first, so that withinLimits drops them last.
	slices.SortFunc(p.Cas, func(a, b *kvpb.TrustedCA) int {
		return cmp.Or(len(b.RevokedDigest)-len(a.RevokedDigest), strings.Compare(a.Id, b.Id))
	})
	p.Cas = withinLimits(p.Cas)
	Set(p, CAFile, Digest(ids...))

	AddReloadFailure(p, t.Failure)
	if t.Kept > 0 && t.Files.CRL == "" && !slices.Contains(p.GetMayDiffer(), CRLFile) {
		AddProblem(p, CRLFile, "the revocation list is not set", "Earlier revocations stay in effect, but new ones are not applied. "+
			"Set `--crl-file`, and restart. If a node or gateway needs no list, set `--may-differ crl-file` instead.")
	} else if t.Kept > 0 && t.Files.CRL != "" {
		AddProblem(p, CRLFile, "the revocation list lacks earlier revocations", fmt.Sprintf("%s has lost %d of them, which stay in effect. Install the current list. "+
			"If that is lost, run `kvorum cert revoke --none --crl-file FILE` with revocations.pem from a node's data directory.", t.Files.CRL, t.Kept))
	}
	if t.MissingBase != nil {
		AddProblem(p, CRLFile, "a delta revocation list lacks its full list", fmt.Sprintf("Its entries apply, but revocations may be missing. "+
			"Add the CA's full list number %v, or a later one, to %s.", t.MissingBase, t.Files.CRL))
	}
	if !t.Overdue.IsZero() {
		AddProblem(p, CRLFile, "the revocation list is outdated", fmt.Sprintf("A list in %s was due for an update on %s. It still applies, but may lack newer revocations. "+
			"Install the CA's current list.", t.Files.CRL, t.Overdue.UTC().Format(time.DateOnly)))
	}
}

// withinLimits shortens a list of CAs to the size limits of a policy. It drops the CAs' names before it drops whole CAs, because
// a missing revocation list is noticed only for a CA that is reported.
func withinLimits(cas []*kvpb.TrustedCA) []*kvpb.TrustedCA {
	size := 0
	for i, ca := range cas {
		if i >= caNamesMax {
			ca.Name = ""
		}
		if size += proto.Size(ca); i == casMax || size > caBytesMax {
			return cas[:i]
		}
	}
	return cas
}

// AddReloadFailure reports that TLS files cannot be reloaded, unless failure is nil.
func AddReloadFailure(p *kvpb.Policy, failure error) {
	if failure == nil {
		return
	}
	setting, what := CertFile, "the TLS files"
	switch flag, _, _ := strings.Cut(failure.Error(), ":"); { // package certs begins its errors with the name of the flag
	case strings.HasSuffix(flag, CRLFile):
		setting, what = CRLFile, "the revocation list"
	case strings.HasSuffix(flag, CAFile):
		setting = CAFile
	}
	AddProblem(p, setting, what+" cannot be reloaded", fmt.Sprintf("The previous TLS files stay in effect until you correct this: %v.", failure))
}
