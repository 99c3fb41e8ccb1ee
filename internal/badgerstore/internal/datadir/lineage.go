package datadir

import (
	"bytes"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"

	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/internal/system/atomicfile"
)

// lineageName is the name of the file with which a node detects that its directory was rolled back. The file contains the CRC-32C
// of the JSON of a roster.Lineage, a space, and that JSON.
const lineageName = "LINEAGE"

// ReadLineage reads the LINEAGE file in dir. It returns the zero value if the file is missing or corrupt.
func ReadLineage(dir string) (l roster.Lineage) {
	raw, err := os.ReadFile(filepath.Join(dir, lineageName))
	sum, body, ok := bytes.Cut(raw, []byte(" "))
	if err != nil || !ok || string(sum) != lineageSum(body) || json.Unmarshal(body, &l) != nil {
		return roster.Lineage{}
	}
	return l
}

func lineageSum(body []byte) string { return fmt.Sprintf("%08x", crc32.Checksum(body, castagnoli)) }

// WriteLineage replaces the LINEAGE file atomically and durably.
func WriteLineage(space *Space, l roster.Lineage) error {
	body, err := json.Marshal(l)
	if err != nil {
		return err
	}
	if err := space.Require(2*uint64(len(body)) + 64<<10); err != nil {
		return err
	}
	if err := atomicfile.Replace(filepath.Join(space.Dir, lineageName), append([]byte(lineageSum(body)+" "), body...)); err != nil {
		return fmt.Errorf("badgerstore: write the lineage: %w", err)
	}
	return nil
}
