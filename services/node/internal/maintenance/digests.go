package maintenance

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/services/node/internal/cluster"
	"github.com/kvorum/kvorum/services/node/internal/events"
)

const digestsEvery = 5 * time.Second

// digests compares this node's state with those of the other members.
type digests struct {
	*env
	space *Space
}

// digestMessage is both the request for the digest of the state at an index, and the reply. Digest is empty in a reply if the
// node has not applied that index yet, or no longer has the digest. Request and reply also carry the sender's free space, and the
// positions of the readers of the event feed that the sender knows.
type digestMessage struct {
	Index  uint64 `json:"index"`
	Node   uint64 `json:"node,omitempty"` // the node that asks
	Digest string `json:"digest,omitempty"`
	report

	Followers []events.FollowerReport `json:"followers,omitempty"`
}

// run compares this node's state with those of the other nodes, every digestsEvery. It compares the digests at the index that
// this node had applied one interval ago, which the others should have applied by now. It stops the node if a majority agrees on
// a different digest. A digest covers the effects of all entries in order, so once a state has diverged, its digest never matches
// again.
func (d *digests) run(ctx context.Context) {
	ticker := time.NewTicker(digestsEvery)
	defer ticker.Stop()
	for {
		index := d.raft.State().Index
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		digests, voters := map[uint64]string{}, d.view.Roster().Voters
		for id, m := range d.space.exchange(ctx, index) {
			if m.Index == index && m.Digest != "" && slices.Contains(voters, id) {
				digests[id] = m.Digest
			}
		}
		own := d.digestAt(index)
		if own == "" {
			continue
		}
		switch others, majority := differ(own, digests, len(voters)); {
		case majority:
			d.Fail(fmt.Errorf("%w: its digest at index %d is %.16s, others have another: %s", cluster.ErrDiverged, index, own, d.named(others)))
			return
		case len(others) > 0:
			d.Log.Error("the nodes' states differ, and no reachable majority agrees on one", "index", index, "digest", own[:16], "others", d.named(others))
		}
	}
}

// differ returns the nodes whose digest differs from own, and reports whether a majority of all nodes shares one such digest.
func differ(own string, digests map[uint64]string, nodes int) (others map[uint64]string, majority bool) {
	others = map[uint64]string{}
	count := map[string]int{}
	for id, d := range digests {
		if d != own {
			others[id] = d
			count[d]++
			majority = majority || count[d] > nodes/2
		}
	}
	return others, majority
}

func (d *digests) named(digests map[uint64]string) string {
	var list []string
	for _, m := range d.view.Others() {
		if digest := digests[m.Id]; digest != "" {
			list = append(list, fmt.Sprintf("%s %.16s", cluster.DisplayName(m), digest))
		}
	}
	return strings.Join(list, ", ")
}

// digestAt is the digest as of index in hexadecimal, empty if it is not known.
func (d *digests) digestAt(index uint64) string {
	digest, err := d.raft.State().DigestAt(index)
	if err != nil {
		cluster.FailOnStorageError(err, d.Fail)
		return ""
	}
	return hex.EncodeToString(digest[:])
}

// AnswerDigest answers another node's request for a digest. It replies from a new goroutine, because it reads the state.
func (t *Tasks) AnswerDigest(m *nats.Msg) {
	var q digestMessage
	if err := json.Unmarshal(m.Data, &q); err != nil {
		return // not from a Kvorum node
	}
	s := t.Space
	s.hear(q.Node, q.report)
	t.Followers.Merge(q.Followers, time.Now())
	go func() {
		digest := t.digests.digestAt(q.Index)
		cluster.Respond(m, digestMessage{Index: q.Index, Digest: digest, Followers: t.Followers.Reports(time.Now()), report: s.report()})
	}()
}
