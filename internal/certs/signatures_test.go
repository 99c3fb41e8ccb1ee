package certs_test

import (
	"testing"

	"github.com/kvorum/kvorum/internal/certs"
)

// A remembered signature holds only for its own certificate and issuer, and a bad one is never remembered.
func TestRememberedSignatures(t *testing.T) {
	ca, other := newCA(t), newCA(t)
	ours, theirs := pair(t, issue(t, ca, certs.Node, "node-1")).Leaf, pair(t, issue(t, other, certs.Node, "node-1")).Leaf
	issuer, stranger := pair(t, ca.Files()).Leaf, pair(t, other.Files()).Leaf
	for round := range 2 {
		if !certs.SignedBy(ours, issuer) || certs.SignedBy(ours, stranger) || certs.SignedBy(theirs, issuer) || !certs.SignedBy(theirs, stranger) {
			t.Errorf("a wrong answer in round %d", round)
		}
	}
}
