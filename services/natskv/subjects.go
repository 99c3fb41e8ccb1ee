package natskv

import (
	"context"
	"maps"
	"slices"

	"github.com/kvorum/kvorum/internal/protocol/natskv/jsapi"
	"github.com/kvorum/kvorum/internal/protocol/natskv/keymap"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

const (
	// countingsMax bounds the concurrent requests that count subjects, and countedBytesMax the memory of each. A subject counts
	// as its length plus countedOverhead.
	countingsMax    = 2
	countedBytesMax = 64 << 20
	countedOverhead = 64
	// subjectsPage is JetStream's limit for the subjects in a response, and subjectsPageBytes bounds their JSON.
	subjectsPage      = 100_000
	subjectsPageBytes = 4 << 20
	// jsonExpansion is the largest number of bytes that JSON needs to encode one byte.
	jsonExpansion = len(`\u0000`)
)

// addSubjects adds to a stream's info one page of the subjects that match ask.SubjectsFilter, each with its number of entries.
func (r *request) addSubjects(info *jsapi.StreamInfo, ask jsapi.InfoRequest) error {
	filter, ok := keymap.ParseFilter(r.bucket, ask.SubjectsFilter)
	if !ok {
		return nil
	}
	if !r.countings.Acquire(r.ctx, r.sender) {
		return context.Cause(r.ctx)
	}
	defer r.countings.Release()
	counts, err := r.countSubjects(filter, info.Config.MarkerTTL == 0)
	if err != nil {
		return err
	}
	info.Total, info.Offset, info.Limit = int64(len(counts)), max(0, ask.Offset), subjectsPage
	left := subjectsPageBytes
	if limit := (consumerNode{r.Node, r.Bus}).Exceeded(r.account, 2*left); limit > 0 {
		left = limit / 2 // the rest is for the settings
	}
	info.State.Counts = map[string]int64{}
	for _, subject := range slices.Sorted(maps.Keys(counts))[min(info.Offset, info.Total):] {
		left -= jsonBytes(subject)
		if len(info.State.Counts) == subjectsPage || (left < 0 && len(info.State.Counts) > 0) {
			info.Limit = int64(len(info.State.Counts))
			break
		}
		info.State.Counts[subject] = counts[subject]
	}
	return nil
}

// jsonBytes is an upper bound for the JSON of a subject and its count.
func jsonBytes(subject string) int {
	n := len(`"":64,`)
	for _, c := range []byte(subject) {
		n++
		if c < ' ' || c > '~' || c == '"' || c == '\\' || c == '<' || c == '>' || c == '&' {
			n += jsonExpansion - 1
		}
	}
	return n
}

// countSubjects reads the entries that match a filter, as of one revision. With hideExpired, it
// leaves out the markers of expired keys, as the bucket's state does.
func (r *request) countSubjects(filter keymap.Filter, hideExpired bool) (map[string]int64, error) {
	counts, size := map[string]int64{}, 0
	ask := &kvpb.BucketEntriesRequest{Bucket: r.bucket, Filters: [][]byte{[]byte(filter.Pattern)}, KeysOnly: true}
	for {
		var page kvpb.BucketEntriesResponse
		if err := r.store.Call(r.ctx, r.to(api.SubjectBucketEntries, false), ask, &page); err != nil {
			return nil, err
		}
		for _, e := range page.Entries {
			kv := e.GetEvent().GetKv()
			ask.Revision, ask.After = page.Revision, &kvpb.Position{Revision: kv.GetModRevision(), Sub: e.GetEvent().GetSub()}
			if hideExpired && e.GetEvent().GetExpired() {
				continue
			}
			// Replace invalid UTF-8 as JSON encoding does. Subjects that become equal must be counted as one, because clients
			// request pages until they have received the reported total of subjects.
			subject := string([]rune(keymap.Subject(r.bucket, kv.GetKey())))
			counts[subject]++
			if counts[subject] == 1 {
				size += len(subject) + countedOverhead
			}
		}
		if size > countedBytesMax {
			return nil, jsapi.BadRequest.Errorf("the subjects take more than %d bytes: use a narrower subjects_filter", countedBytesMax)
		}
		if !page.More {
			return counts, nil
		}
	}
}
