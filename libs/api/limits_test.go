package api_test

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/libs/api"
)

// The protocol document's table of limits is what limits.go says.
func TestProtocolLimits(t *testing.T) {
	document, err := os.ReadFile("ERRORS.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, row := range []string{
		fmt.Sprintf("| a key | 1 to %d bytes |", api.MaxKeyBytes),
		fmt.Sprintf("| %d bytes, %d tokens |", api.MaxSubjectKeyBytes, api.MaxSubjectTokens),
		fmt.Sprintf("| %.1f MiB | `too_large` |", float64(api.MaxRequestBytes)/(1<<20)),
		fmt.Sprintf("| %d; up to %s with the nodes' `--max-txn-ops`, nested at most %[1]d deep | `too_many_ops` |", api.MaxTxnOps, thousands(api.TxnOpsCeiling)),
		fmt.Sprintf("| keys deleted by one request | %s, of %d MiB without values |", thousands(api.MaxLargeDeleteKeys), api.MaxLargeDeleteBytes>>20),
		fmt.Sprintf("| a lease's time to live | %d ms to %s s |", api.MinLeaseMillis, thousands(api.MaxLeaseMillis/1000)),
		fmt.Sprintf("| a key's own time to live | %d ms to %s s |", api.MinTTLMillis, thousands(api.MaxLeaseMillis/1000)),
		fmt.Sprintf("| keys of one lease | %s; beyond %s, only keys of at most %d bytes | `too_large` |",
			thousands(api.MaxLargeLeaseKeys), thousands(api.MaxLeaseKeys), api.MaxLargeLeaseKeyBytes),
		fmt.Sprintf("| leases of one keep-alive | %d | `too_large` |", api.MaxKeepAliveIDs),
		fmt.Sprintf("| a lock's or election's name | 1 to %d bytes |", api.MaxKeyBytes-len("/0123456789abcdef")),
		fmt.Sprintf("in one request | %d s | `bad_request` |", api.MaxWaitMillis/1000),
		fmt.Sprintf("| `Nats-Msg-Id` | %d bytes |", api.MaxMsgIDBytes),
		fmt.Sprintf("| changes of users and roles in one request | %d |", api.MaxAuthChanges),
		fmt.Sprintf("| users, and roles | %s each |", thousands(api.MaxUsers)),
		fmt.Sprintf("| permissions of one role | %s |", thousands(api.MaxRolePermissions)),
		fmt.Sprintf("| the name of a user or role | 1 to %d bytes |", api.MaxUserNameBytes),
		fmt.Sprintf("| a password | %d bytes |", api.MaxPasswordBytes),
		fmt.Sprintf("| a token | %s bytes |", thousands(api.MaxTokenBytes)),
		fmt.Sprintf("| %d MiB | - |", api.MaxAnswerBytes>>20),
		fmt.Sprintf("| a NATS message | %d MiB |", api.MaxPayloadBytes>>20),
	} {
		if strings.Count(string(document), row) != 1 {
			t.Errorf("the document has not: %s", row)
		}
	}
}

func thousands(n int64) string {
	s := fmt.Sprint(n)
	for i := len(s) - 3; i > 0; i -= 3 {
		s = s[:i] + "," + s[i:]
	}
	return s
}
