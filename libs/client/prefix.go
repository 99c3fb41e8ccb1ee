package client

import (
	"context"
	"strings"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/api"
)

// SubjectPrefix selects one of several stores on a NATS hub: with the prefix "eu", the client
// uses eu.kv.get.KEY in place of kv.get.KEY, and likewise for all other subjects. The hub's
// account imports map the prefix to the store; the nodes themselves know no prefix. The client
// connects only to the servers that it is given.
//
// With a prefix that api.CheckSubjectPrefix rejects, Connect fails, and so does every call of
// a client from New.
func SubjectPrefix(prefix string) Option {
	return func(c *config) { c.prefix = newSubjectPrefix(prefix) }
}

// Subject returns a subject of the protocol with the client's SubjectPrefix, for use with Conn.
func (c *Client) Subject(subject string) string { return c.prefix.add(subject) }

// subjectPrefix is what precedes every subject on the connection. The rest of the client uses
// the protocol's subjects.
type subjectPrefix struct {
	text string // with its final dot; empty for none
	err  error  // why it is invalid
}

func newSubjectPrefix(prefix string) subjectPrefix {
	if prefix == "" {
		return subjectPrefix{}
	}
	return subjectPrefix{text: strings.TrimSuffix(prefix, ".") + ".", err: api.CheckSubjectPrefix(prefix)}
}

func (p subjectPrefix) add(subject string) string { return p.text + subject }

func (p subjectPrefix) strip(subject string) string { return strings.TrimPrefix(subject, p.text) }

// requestMsg sends a request under the client's prefix.
func (c *Client) requestMsg(ctx context.Context, m *nats.Msg) (*nats.Msg, error) {
	if c.prefix.err != nil {
		return nil, c.prefix.err
	}
	m, err := c.withinPayload(m)
	if err != nil {
		return nil, err
	}
	if c.prefix.text != "" {
		m = &nats.Msg{Subject: c.prefix.add(m.Subject), Header: m.Header, Data: m.Data}
	}
	return c.nc.RequestMsgWithContext(ctx, m)
}
