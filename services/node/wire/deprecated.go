package wire

import (
	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/core/command"
	"github.com/kvorum/kvorum/libs/core/mvcc"
)

// ParseWithLimit is Parse on a node with a --max-txn-ops, in a cluster with this roster.
//
// Deprecated: use ParseWithin.
func (op *Operation) ParseWithLimit(m *nats.Msg, principal string, txnOps int, members *command.Roster) (*Request, error) {
	return op.ParseWithin(m, principal, mvcc.Limits{TxnOps: txnOps, RequestBytes: api.MaxRequestBytes}, members)
}
