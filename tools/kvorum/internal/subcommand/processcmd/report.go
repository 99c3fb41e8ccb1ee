package processcmd

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/kvorum/kvorum/tools/kvorum/internal/keyset"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
)

// reportBytesMax bounds the JSON of a report, and with it the reads that one report causes.
const reportBytesMax = 16 << 10

// report says which keys a server runs. sync and exec write it, and kvorum rollout reads it. Other programs write it too, so the
// JSON is public: see docs/reference/rollout.md.
type report struct {
	Prefixes []string `json:"prefixes,omitempty"`
	Keys     []string `json:"keys,omitempty"`
	version           // of the keys that the server runs; zero if it runs none yet
	Failed   *failure `json:"failed,omitempty"`
	// Applying is set while the server installs a version with more keys. If those are deleted again, the store has the keys of
	// version once more, although the server no longer runs them. Every other change leaves a later mod revision or fewer keys.
	Applying bool `json:"applying,omitempty"`
	// Conflict is set only in a conflict key, which a server writes while another one has taken its report's key.
	Conflict string `json:"conflict,omitempty"`
}

// version identifies a state of the keys that a server follows.
type version struct {
	ClusterUID string `json:"cluster_uid,omitempty"`
	Revision   number `json:"revision"`
	Count      number `json:"count"`
}

// failure is the newest version, if the server could not apply it.
type failure struct {
	version
	Step     string `json:"step"`
	ExitCode int    `json:"exit_code,omitempty"`
}

// number is an integer that may also be written as a string, as kvorum -o json prints revisions.
type number int64

// UnmarshalJSON implements json.Unmarshaler.
func (n *number) UnmarshalJSON(text []byte) error {
	parsed, err := strconv.ParseUint(string(bytes.Trim(text, `"`)), 10, 63)
	if err != nil {
		return fmt.Errorf("%.40s is not a revision or a count", text)
	}
	*n = number(parsed)
	return nil
}

func versionOf(keys keyset.Set) version {
	return version{ClusterUID: keys.ClusterUID(), Revision: number(keys.Revision()), Count: number(keys.Len())}
}

func (r report) encode() []byte {
	text, _ := json.Marshal(r) // it has only strings and numbers
	return text
}

// parseReport ignores unknown fields, so that later releases can add some.
func parseReport(value []byte) (r report, err error) {
	if len(value) > reportBytesMax {
		return r, fmt.Errorf("it has more than %s", subcommand.Size(reportBytesMax))
	}
	switch err := json.Unmarshal(value, &r); {
	case err != nil:
		return r, err
	case len(r.Prefixes)+len(r.Keys) == 0:
		return r, errors.New(`it has neither "prefixes" nor "keys"`)
	case slices.Contains(r.Keys, ""):
		return r, errors.New(`one of its "keys" is empty`)
	}
	return r, nil
}

// spans returns what the server follows.
func (r report) spans() []keyset.Span { return keyset.Spans(r.Prefixes, r.Keys) }

// follows reports whether key is among the keys that the server follows. Each report under such a key would cause the next one.
func (r report) follows(key string) bool {
	return slices.ContainsFunc(r.spans(), func(s keyset.Span) bool { return s.Contains(key) })
}
