package history

import (
	"time"

	"github.com/kvorum/kvorum/libs/api"
)

const (
	// RequestsMax bounds the requests that are answered at the same time. Further ones
	// wait, and are refused as overloaded after admitWait.
	RequestsMax = 256
	admitWait   = 2 * time.Second
	// backfillPause is how long no backfill is tried after one has failed.
	backfillPause = 2 * time.Second
	// permitsBytes bounds the cache of permissions, which is cleared when it is full. An entry counts as the size of its keys
	// plus permitBytes, so there is room for about 200,000 watched ranges.
	permitsBytes = 64 << 20
	permitBytes  = 256
	// Clients are paced to 2,000 confirmation requests or 50,000 ranges a second, as long
	// as that needs no pause above pauseMax.
	slotPerRequest = 500 * time.Microsecond
	slotPerRange   = 20 * time.Microsecond
	pauseMax       = time.Minute
	// pacerQueues is the number of queues that share that rate.
	pacerQueues = 1024
	// pendingRequests and pendingBytes bound what nats.go buffers for a subscription before it drops requests. They also bound
	// the unanswered requests of a sender that has the server to itself.
	pendingRequests = 4096
	pendingBytes    = 16 << 20
	// answerBytesMax leaves room for headers in a message of the bus.
	answerBytesMax = api.MaxPayloadBytes - 64<<10
)
