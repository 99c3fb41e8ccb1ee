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
	// permitsBytes bounds the answers of nodes that permits remembers; past it, it begins anew.
	// Each counts with its keys and permitBytes, so there is room for 200,000 watched ranges.
	permitsBytes = 64 << 20
	permitBytes  = 256
	// Clients are paced to 2,000 confirmation requests or 50,000 ranges a second, as long
	// as that needs no pause above pauseMax.
	slotPerRequest = 500 * time.Microsecond
	slotPerRange   = 20 * time.Microsecond
	pauseMax       = time.Minute
	// pacerQueues is the number of queues that share that rate.
	pacerQueues = 1024
	// pendingRequests and pendingBytes bound what nats.go holds for a
	// subscription before requests are lost, and again a lone sender's unanswered requests.
	pendingRequests = 4096
	pendingBytes    = 16 << 20
	// answerBytesMax leaves room for headers in a message of the bus.
	answerBytesMax = api.MaxPayloadBytes - 64<<10
)
