package badgerx

import (
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

func TestVerify(t *testing.T) {
	if got := linkedVersion(); got != TestedVersion {
		t.Errorf("the linked version is %s", got)
	}
	must.OK(t, verify("v4.99.0", probeTables, probeIterators, probeFlushes))
	err := verify("v4.99.0", func(s scratch) error {
		defer s.Close()
		field(s.DB, "renamed")
		return nil
	})
	if err == nil || !strings.Contains(err.Error(), "Badger v4.99.0, but Kvorum was tested with "+TestedVersion) {
		t.Errorf("with a missing field: %v", err)
	}
}
