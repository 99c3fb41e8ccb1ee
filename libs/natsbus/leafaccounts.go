package natsbus

import "github.com/nats-io/nats-server/v2/server"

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
