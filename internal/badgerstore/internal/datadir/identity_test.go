package datadir

import (
	"path/filepath"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// The checksum is verified by encoding the decoded file again. If encoding/json or the generated code of the roster changed one
// byte of that encoding, every existing directory would look corrupt. 0.10.0 with Go 1.26 wrote testdata/IDENTITY, which has all of
// its fields, and the characters that JSON encoders treat differently.
func TestIdentityIsStable(t *testing.T) {
	file, err := readIdentity("testdata")
	must.OK(t, err)
	if file == nil {
		t.Fatal("testdata/IDENTITY is missing")
	}
	dir := t.TempDir()
	must.OK(t, WriteIdentity(dir, *file))
	must.Equal(t, string(must.ReadFile(t, filepath.Join(dir, "IDENTITY"))), string(must.ReadFile(t, filepath.Join("testdata", "IDENTITY"))))
}
