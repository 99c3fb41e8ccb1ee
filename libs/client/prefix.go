package client

import "github.com/kvorum/kvorum/libs/client/internal/transport"

// SubjectPrefix selects one of several stores that are connected to the same NATS hub. With the prefix "eu", the client uses
// eu.kv.get.KEY in place of kv.get.KEY, and likewise for all other subjects. Account imports on the hub map the prefix to the
// store; the nodes themselves know no prefix. With a prefix, the client connects only to the servers that it is given.
//
// With a prefix that api.CheckSubjectPrefix rejects, Connect fails, and so does every call of
// a client from New.
func SubjectPrefix(prefix string) Option {
	return func(c *config) { c.Prefix = transport.NewPrefix(prefix) }
}

// Subject returns a subject of the protocol with the client's SubjectPrefix, for use with Conn.
func (c *Client) Subject(subject string) string { return c.prefix.Text + subject }
