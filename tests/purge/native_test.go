package purge

import (
	"context"
	"crypto/sha256"
	"fmt"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/ops"
)

const rangeAtRevision = `{"key":"$KEY","revision":"$REV"}`

func native() surface {
	s := surface{
		probes: map[string]probe{
			"get":            asks(api.SubjectGet+"app.job.0000000000000007", ""),
			"list":           asks(api.SubjectList+".app", "", `{"revision":"$REV"}`),
			"range":          asks(api.SubjectRange, rangeAtRevision, `{"key":"$KEY","revision":"$REV","serializable":true}`),
			"txn":            asks(api.SubjectTxn, `{"then":[{"get":`+rangeAtRevision+`}]}`),
			"batch":          batch(api.SubjectBatch),
			"batch-leader":   batch(api.SubjectBatchLeader),
			"versions":       asks(api.SubjectVersions, `{"key":"$KEY"}`, `{"key":"/app/","prefix":true}`),
			"range-at":       asks(api.SubjectRangeAt, rangeAtRevision),
			"backup":         asks(api.SubjectBackup, "", `{"revision":"$REV"}`),
			"leader":         asks(api.SubjectLeader, `{"name":"`+election+`"}`),
			"observe":        asks(api.SubjectObserve, `{"name":"`+election+`","wait":"1ms"}`),
			"bucket-get":     asks(api.SubjectBucketGet, `{"bucket":"app","key":"$KEY"}`, `{"bucket":"app","key":"$KEY","revision":"$REV"}`),
			"bucket-entries": asks(api.SubjectBucketEntries, `{"bucket":"app"}`),
			"feed":           events(api.SubjectFeed, `{"after":"%s"}`, `{"after":"%s","key":"$KEY","prev":true}`),
			"feed-leader":    events(api.SubjectFeedLeader, `{"after":"%s"}`, `{"after":"%s","key":"$KEY","prev":true}`),
			"history":        events(api.SubjectHistory+".app", `{"since":"%s"}`, `{"since":"%s","prev":true}`),
			"sync":           events(api.SubjectSync, `{"events":true,"ranges":[{"key":"$KEY","since":"%s"}]}`),
		},
		valueless: `retention-list quota-list sizes move-leader clients disconnect gateway status defragment
			member-list member-add member-remove member-promote member-update auth-status auth-list login
			lease-keepalive lease-info lease-list bucket-info bucket-list`,
	}
	for _, op := range ops.All {
		// Other writes return only current values, or a remembered reply.
		if !op.Has(ops.Write) || op.Name == "txn" {
			s.operations = append(s.operations, op.Name)
		}
	}
	return s
}

func asks(subject string, bodies ...string) probe {
	return func(r *reader) (replies string) {
		for _, body := range bodies {
			replies += r.ask(subject, body)
		}
		return replies
	}
}

// events asks from before the secret's revision, from inside it, and from its end.
func events(subject string, formats ...string) probe {
	var bodies []string
	for _, format := range formats {
		for _, position := range []string{"1", "$REV.0", "$REV.1", "$REV"} {
			bodies = append(bodies, fmt.Sprintf(format, position))
		}
	}
	return asks(subject, bodies...)
}

func batch(subject string) probe {
	return func(r *reader) string {
		parts := []*kvpb.BatchPart{{Subject: api.SubjectRange, Body: r.expand(rangeAtRevision)}}
		header := nats.Header{api.HeaderContentType: {api.ContentProtobuf}}
		return string(r.request(&nats.Msg{Subject: subject, Header: header, Data: must.OrPanic(proto.Marshal(&kvpb.Batch{Parts: parts}))}).Data)
	}
}

func (r *reader) expand(body string) []byte {
	return []byte(strings.NewReplacer("$KEY", key, "$REV", fmt.Sprint(r.written), "$NEXT", fmt.Sprint(r.written+1)).Replace(body))
}

// request repeats a request until it has a final reply.
func (r *reader) request(m *nats.Msg) (reply *nats.Msg) {
	waittest.Until(r.t, "a reply to "+m.Subject, func() bool {
		ctx, cancel := context.WithTimeout(r.ctx, 10*time.Second)
		defer cancel()
		var err error
		if reply, err = r.nc.RequestMsgWithContext(ctx, m); err != nil {
			return false
		}
		e := api.ParseError(reply.Header, reply.Data)
		if e != nil && e.Kind == api.KindBadRequest {
			r.t.Fatalf("%s %s: %v", m.Subject, m.Data, e)
		}
		return e == nil || !e.Kind.Retryable()
	})
	return reply
}

func (r *reader) ask(subject, body string) string {
	return string(r.request(&nats.Msg{Subject: subject, Data: r.expand(body)}).Data)
}

// change makes a write that must succeed. Equal writes have the same message id.
func (r *reader) change(subject, body string) string {
	id := fmt.Sprintf("%.16x", sha256.Sum256([]byte(subject+body)))
	reply := r.request(&nats.Msg{Subject: subject, Header: nats.Header{api.HeaderMsgID: {id}}, Data: r.expand(body)})
	if e := api.ParseError(reply.Header, reply.Data); e != nil {
		r.t.Fatalf("%s %s: %v", subject, body, e)
	}
	return string(reply.Data)
}
