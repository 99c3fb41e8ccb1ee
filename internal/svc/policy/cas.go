package policy

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/kvorum/kvorum/libs/api/kvpb"
)

func findCA(p *kvpb.Policy, id string) *kvpb.TrustedCA {
	for _, ca := range p.GetCas() {
		if ca.Id == id {
			return ca
		}
	}
	return nil
}

// furtherCAs names the CAs of p that other lacks.
func furtherCAs(p, other *kvpb.Policy) (names []string) {
	for _, ca := range p.Cas {
		if findCA(other, ca.Id) == nil {
			names = append(names, fmt.Sprintf("%q", cmp.Or(ca.Name, ca.Id)))
		}
	}
	return names
}

func someOf(names []string) string {
	const shown = 3
	if len(names) > shown {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:shown], ", "), len(names)-shown)
	}
	return strings.Join(names, ", ")
}

// sameCAs checks that a program trusts the same CAs as most nodes, with two exceptions: a gateway or fan-out may trust a subset
// of the nodes' CAs, or entirely different CAs. A mix of the nodes' CAs and others is always reported. A gateway that uses an
// exception must trust the same CAs as most gateways.
func sameCAs(setting string, p *kvpb.Policy, all []*kvpb.Policy) *difference {
	model := typical(ofKind(all, Node), setting)
	further := len(furtherCAs(p, model))
	switch {
	case model != nil && valueOf(p, setting) == valueOf(model, setting):
		return nil
	case p.Kind == Node, further > 0 && further < len(p.Cas):
	case p.Kind == FanOut:
		return nil
	default:
		if model = typical(ofKind(all, p.Kind), setting); valueOf(p, setting) == valueOf(model, setting) {
			return nil
		}
	}
	detail := ""
	if names := furtherCAs(p, model); names != nil {
		detail += fmt.Sprintf("Trusted there, but not on %s: %s. ", Label(model), someOf(names))
	}
	if names := furtherCAs(model, p); names != nil {
		detail += fmt.Sprintf("Trusted on %s, but not there: %s. ", Label(model), someOf(names))
	}
	detail += "Install the same `--ca-file` everywhere, which needs no restart."
	if p.Kind != FanOut {
		detail += unlessIntended(setting)
	}
	return &difference{"the trusted CAs differ", detail}
}

// newerList reports whether a has a newer revocation list of a CA than b. List numbers can have 160 bits, so they are compared as
// decimal text.
func newerList(a, b *kvpb.TrustedCA) bool {
	return cmp.Or(len(a.CrlNumber)-len(b.CrlNumber), cmp.Compare(a.CrlNumber, b.CrlNumber), cmp.Compare(a.CrlTimeMillis, b.CrlTimeMillis), cmp.Compare(a.Revoked, b.Revoked)) > 0
}

// sameRevocations checks that, for each CA that p trusts, p has the same revocations as the newest list that any program has.
func sameRevocations(_ string, p *kvpb.Policy, all []*kvpb.Policy) *difference {
	lists, holders := map[string]*kvpb.TrustedCA{}, map[string]string{} // by the CA's id
	for _, other := range all {
		for _, ca := range other.Cas {
			if ca.RevokedDigest != "" && (lists[ca.Id] == nil || newerList(ca, lists[ca.Id])) {
				lists[ca.Id], holders[ca.Id] = ca, Label(other)
			}
		}
	}
	for _, own := range p.Cas {
		newest := lists[own.Id]
		if newest == nil || own.RevokedDigest == newest.RevokedDigest {
			continue
		}
		has := fmt.Sprintf("%s has list number %s of %q, which revokes %d.", holders[own.Id], newest.CrlNumber, cmp.Or(newest.Name, newest.Id), newest.Revoked)
		switch {
		case own.RevokedDigest == "":
			return &difference{"the revocation list is missing", "Revoked certificates work there. " + has + " Copy that file, set `--crl-file`, and restart."}
		case own.Revoked < newest.Revoked:
			return &difference{"the revocation list is behind",
				fmt.Sprintf("Revoked certificates work there, with list number %s. %s Copy that file to `--crl-file`, which needs no restart.", own.CrlNumber, has)}
		}
		return &difference{"the revocation list differs", fmt.Sprintf("It has number %s, and revokes %d. %s Install the CA's current list everywhere. "+
			"To merge the two, run `kvorum cert revoke --none --crl-file FILE` with each.", own.CrlNumber, own.Revoked, has)}
	}
	return nil
}
