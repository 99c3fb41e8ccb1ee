package natsbus

import (
	"time"

	"github.com/kvorum/kvorum/libs/api"
)

// routePingsMax is how many pings a server sends on a route of the client bus while it waits for one
// pong. Only they reveal that such a route is cut. The peer bus has one: they are much of what an idle node does.
const routePingsMax = 2

// Bounds of the client bus.
const (
	// MaxConnections bounds the client connections of one server, apart from its reserve.
	// There are fewer where the limit of open files is low: half of it, or keptDescriptors, are not for them.
	MaxConnections  = 65_536
	keptDescriptors = 4096
	// A user or a program may have this part of MaxSubscriptions, or of a higher limit, for inboxes.
	inboxesPart = 16
	// MaxSubscriptions is the default limit of subscriptions on one connection or leaf link.
	// A watched key or prefix takes two. The node's own connections need FewestSubscriptions.
	MaxSubscriptions    = 1 << 20
	FewestSubscriptions = 1024
	// MaxControlLineBytes bounds a protocol line, and so a subject: a key of
	// api.MaxSubjectKeyBytes with every byte escaped fits twice.
	MaxControlLineBytes = 8192
	// connectLineBytesMax replaces it until a connection has logged in, to make room for a token.
	connectLineBytesMax = api.MaxTokenBytes + MaxControlLineBytes
	// routeLineBytesMax bounds the subject and the queue groups of an event. The server closes a route for a line above 16 times
	// the limit of clients, and the line also has an account and two sizes.
	routeLineBytesMax = 16*connectLineBytesMax - 128
	// ClientPendingBytes is how far a client may stay behind, and ClientWriteDeadline
	// how long it may take nothing at all, before it is cut off. A socket takes more
	// only when a third of its buffer is free, up to 1.3 MiB: at 1 Mbit/s, that is this
	// long. Nobody waits meanwhile: each connection is written to by itself.
	ClientPendingBytes  = 64 << 20
	ClientWriteDeadline = 12 * time.Second
)
