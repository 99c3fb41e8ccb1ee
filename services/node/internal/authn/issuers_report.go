package authn

import (
	"cmp"
	"crypto"
	"fmt"
	"maps"
	"slices"

	"github.com/kvorum/kvorum/internal/svc/policy"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Report adds the issuers that are in effect, and their problems, to the report of a node's settings. An unreachable issuer is
// not reported as a problem while its keys are known.
func (s *Issuers) Report(p *kvpb.Policy) {
	policy.Set(p, policy.IssuersFile, s.Digest())
	if s == nil {
		return
	}
	if err := s.invalid.Load(); err != nil {
		policy.AddProblem(p, policy.IssuersFile, "the issuers file cannot be loaded",
			fmt.Sprintf("Its last valid version stays in effect, and the node would not start. Correct %s: %v.", s.path, *err))
	}
	var fromFiles []string
	for _, i := range slices.SortedFunc(maps.Values(s.file.Load().byIssuer), func(a, b *issuer) int { return cmp.Compare(a.Name, b.Name) }) {
		i.mu.Lock()
		keys, problem := i.keys.all, i.problem
		i.mu.Unlock()
		switch {
		case problem != nil && len(keys) == 0:
			policy.AddProblem(p, policy.IssuersFile, "the issuer "+i.Name+" has no usable keys", fmt.Sprintf("None of its tokens can log in. The cause: %v.", problem))
		case problem != nil && i.KeysFile != "":
			policy.AddProblem(p, policy.KeysFile, "the keys of the issuer "+i.Name+" cannot be reloaded", fmt.Sprintf("The previous keys stay in effect until you correct this: %v.", problem))
		}
		if i.KeysFile != "" {
			for _, key := range keys {
				thumbprint, _ := key.Thumbprint(crypto.SHA256) // it supports all types that parseWebKey accepts
				fromFiles = append(fromFiles, fmt.Sprintf("%s %q %x", i.Name, key.KeyID, thumbprint))
			}
		}
	}
	if fromFiles != nil {
		policy.Set(p, policy.KeysFile, policy.Digest(fromFiles...))
	}
}
