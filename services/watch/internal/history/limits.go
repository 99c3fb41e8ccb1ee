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
	// backfillPause is how long after a failed attempt the fan-out does not try to read the events from before its start (see
	// backfiller).
	backfillPause = 2 * time.Second
	// permitsBytes bounds the cache of permissions, which is cleared when it is full. An entry counts as the size of its keys
	// plus permitBytes, so there is room for about 200,000 watched ranges.
	permitsBytes = 64 << 20
	permitBytes  = 256
	// The pacer slows clients down to a total of 2,000 kv.sync requests or 50,000 ranges a second, as long as that needs no pause
	// above pauseMax.
	slotPerRequest = 500 * time.Microsecond
	slotPerRange   = 20 * time.Microsecond
	pauseMax       = time.Minute
	// pacerQueues is the number of queues among which the pacer shares its rate of requests.
	pacerQueues = 1024
	// pendingRequests and pendingBytes bound what nats.go buffers for a subscription before it drops requests. They also bound
	// the unanswered requests of one sender while no other sender has any.
	pendingRequests = 4096
	pendingBytes    = 16 << 20
	// answerBytesMax leaves room for headers in a message of the bus.
	answerBytesMax = api.MaxPayloadBytes - 64<<10
)
