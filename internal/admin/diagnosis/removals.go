package diagnosis

import (
	"fmt"
	"slices"

	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// IsStalledRemoval reports whether a task in a node's status is the marker for a stalled deletion or purge of a bucket, instead
// of work in progress.
func IsStalledRemoval(t *kvpb.Task) bool { return t.GetKind() == "stalled_removal" }

func stalledRemoval(e *Evidence) []Finding {
	for _, st := range e.answering() {
		if slices.ContainsFunc(st.GetTasks(), IsStalledRemoval) {
			return []Finding{{
				Level:   Degraded,
				Summary: "the deletion or purge of a bucket has made no progress for a minute",
				Detail: fmt.Sprintf("Requests for its remaining keys fail. The log of %s names the bucket. "+
					"If it also says `waits for disk space`, add some, or run `kvorum defrag --compact`.", st.GetNode()),
			}}
		}
	}
	return nil
}
