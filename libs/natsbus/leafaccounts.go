package natsbus

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
)

// A user's leaf nodes have an account apart from the user's clients. It imports only the events
// that the user may see, so the link can be allowed any inbox. Imports cannot be removed, so each
// set of events has its own account, named PRINCIPAL@HASH.
const leafAccountSeparator = "@"

// accountOf returns the name of a client's account and the events that it imports.
func accountOf(client Client, leaf bool) (name string, imports []string) {
	if !leaf || client.Principal == principalLeaf {
		return client.Principal, events
	}
	allow := slices.Compact(slices.Sorted(slices.Values(client.Allow)))
	// Overlapping imports would deliver an event twice. Only a wildcard covers another subject.
	wildcards := slices.DeleteFunc(slices.Clone(allow), server.IsValidLiteralSubject)
	for _, subject := range allow {
		if !slices.ContainsFunc(wildcards, func(w string) bool { return w != subject && server.SubjectMatchesFilter(subject, w) }) {
			imports = append(imports, subject)
		}
	}
	sum := sha256.Sum256([]byte(strings.Join(imports, " ")))
	return fmt.Sprintf("%s%s%x", client.Principal, leafAccountSeparator, sum[:16]), imports
}

// AccountPrincipal returns the principal of an account, and whether the account is one of leaf nodes.
func AccountPrincipal(account string) (principal string, leaf bool) {
	principal, _, leaf = strings.Cut(account, leafAccountSeparator)
	return principal, leaf || principal == principalLeaf
}

// ViaLeaf reports whether a principal's request came over a leaf link. The server names the account
// in a header when it imports a request, and replaces what the client had put there.
func ViaLeaf(principal string, h nats.Header) bool {
	if principal == "" || principal == principalLeaf {
		return principal != ""
	}
	return slices.ContainsFunc(h[server.ClientInfoHdr], func(info string) bool {
		return strings.Contains(info, `"acc":"`+principal+leafAccountSeparator)
	})
}

// leafsByPrincipal returns the connection ids of all leaf nodes.
func leafsByPrincipal(srv *server.Server) map[string][]uint64 {
	all, err := srv.Leafz(nil)
	if err != nil {
		return nil // it fails only for invalid options
	}
	ids := map[string][]uint64{}
	for _, leaf := range all.Leafs {
		principal, _ := AccountPrincipal(leaf.Account)
		ids[principal] = append(ids[principal], leaf.ID)
	}
	return ids
}
