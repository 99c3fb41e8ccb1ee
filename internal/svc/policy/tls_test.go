package policy

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"math/big"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/certs"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// bundle is the policy of a node with many CAs, of which those at some indexes have a list.
func bundle(name string, cas int, listed ...int) *kvpb.Policy {
	trust := certs.Trust{CAs: make([]certs.TrustedCA, cas)}
	for i := range cas {
		trust.CAs[i].Certificate = &x509.Certificate{RawSubjectPublicKeyInfo: fmt.Append(nil, i), Subject: pkix.Name{CommonName: fmt.Sprintf("%064d", i)}}
	}
	for _, i := range listed {
		trust.CAs[i].Number, trust.CAs[i].Revoked = big.NewInt(1), 1
	}
	p := New(Node, name, nil)
	SetTrust(p, trust)
	return p
}

// A system's bundle has about 150 CAs.
func TestManyCAs(t *testing.T) {
	for i := range 200 {
		found := Compare([]*kvpb.Policy{bundle("n1", 200, i), bundle("n2", 200)})
		if len(found) != 1 || found[0].Program != "n2" || found[0].Setting != CRLFile {
			t.Fatalf("n2 lacks the list of CA %d, and the findings are %+v", i, found)
		}
	}
	if found := Compare([]*kvpb.Policy{bundle("n1", 1), bundle("n2", 200)}); len(found) != 1 || !strings.Contains(found[0].Detail, "and 196 more") {
		t.Errorf("the findings are %+v", found)
	}
	p := bundle("n", 5000)
	for _, r := range rules {
		Set(p, r.setting, strings.Repeat("x", valueBytesMax))
		AddProblem(p, r.setting, strings.Repeat("x", valueBytesMax), strings.Repeat("x", detailBytesMax))
	}
	must.OK(t, Check(p))
}
