package jsapi

import (
	"bytes"
	"cmp"
	"encoding/json"
	"strconv"
	"time"

	"github.com/kvorum/kvorum/internal/protocol/natskv/keymap"
	"github.com/kvorum/kvorum/libs/api"
)

// The deliver policies, which say where a consumer starts.
const (
	DeliverAll            = "all"
	DeliverNew            = "new"
	DeliverLastPerSubject = "last_per_subject"
	DeliverFromSequence   = "by_start_sequence"
)

// The ack policies.
const (
	AckNone     = "none"
	AckAll      = "all" // an acknowledgement also covers all earlier entries
	AckExplicit = "explicit"
)

const (
	minHeartbeat = 100 * time.Millisecond
	// defaultInactive is how long a consumer without a client is kept, as in JetStream. maxInactive limits the inactive_threshold
	// that a client may set instead, and also how long a pull request may wait.
	defaultInactive = 5 * time.Second
	maxInactive     = 10 * time.Minute
	// maxDurableInactive is both the default and the maximum time for which a durable consumer without a client is kept.
	// JetStream would keep such a consumer for ever.
	maxDurableInactive = 24 * time.Hour
	defaultAckWait     = 30 * time.Second
	minAckWait         = 10 * time.Millisecond
	// maxAckPending is both the maximum and the default of max_ack_pending. JetStream's default of 1,000 would be too low: PHP's
	// client does not acknowledge delete markers, and ends a listing as soon as it gets no more entries.
	maxAckPending = 20_000
	// maxWaiting bounds the pulls that wait at one consumer.
	maxWaiting = 512
	// maxConsumerBytes bounds the settings of a consumer, which stay in memory.
	maxConsumerBytes = 512 << 10
)

// ConsumerConfig has the settings of a consumer that a bucket supports.
type ConsumerConfig struct {
	Name           string            `json:"name,omitempty"`
	Durable        string            `json:"durable_name,omitempty"`
	Description    string            `json:"description,omitempty"`
	DeliverPolicy  string            `json:"deliver_policy"`
	StartSequence  int64             `json:"opt_start_seq,omitempty"`
	AckPolicy      string            `json:"ack_policy"`
	AckWait        time.Duration     `json:"ack_wait,omitempty"`
	MaxDeliver     int64             `json:"max_deliver,omitempty"`
	FilterSubject  string            `json:"filter_subject,omitempty"`
	FilterSubjects []string          `json:"filter_subjects,omitempty"`
	ReplayPolicy   string            `json:"replay_policy"`
	MaxWaiting     int               `json:"max_waiting,omitempty"`
	MaxAckPending  int64             `json:"max_ack_pending,omitempty"`
	FlowControl    bool              `json:"flow_control,omitempty"`
	HeadersOnly    bool              `json:"headers_only,omitempty"`
	DeliverSubject string            `json:"deliver_subject,omitempty"`
	Heartbeat      time.Duration     `json:"idle_heartbeat,omitempty"`
	Inactive       time.Duration     `json:"inactive_threshold,omitempty"`
	Replicas       int               `json:"num_replicas"`
	MemoryStorage  bool              `json:"mem_storage,omitempty"`
	Metadata       map[string]string `json:"metadata,omitempty"`
}

// ParseConsumer parses a request to create a consumer. name is the consumer's name in the subject, or "".
func ParseConsumer(bucket, name string, body []byte) (c ConsumerConfig, filters []keymap.Filter, err error) {
	var request struct {
		Stream   string          `json:"stream_name"`
		Config   json.RawMessage `json:"config"`
		Action   string          `json:"action"`
		Pedantic bool            `json:"pedantic"`
	}
	if len(body) > maxConsumerBytes {
		return c, nil, ConsumerInvalid.Errorf("the request has %d bytes, more than %d: use fewer filters", len(body), maxConsumerBytes)
	}
	if err := decode(body, &request, ConsumerInvalid); err != nil {
		return c, nil, err
	}
	if err := decode(request.Config, &c, ConsumerInvalid); err != nil {
		return c, nil, err
	}
	switch {
	case request.Stream != keymap.StreamPrefix+bucket:
		return c, nil, BadRequest.Errorf("stream name in subject does not match request")
	case request.Config == nil:
		return c, nil, ConsumerInvalid.Errorf("consumer config required")
	case request.Action == "update":
		return c, nil, ConsumerInvalid.Unsupported("updating a consumer")
	}
	name = cmp.Or(name, c.Name, c.Durable)
	if name != cmp.Or(c.Name, name) || name != cmp.Or(c.Durable, name) {
		return c, nil, BadRequest.Errorf("consumer name in subject does not match request")
	}
	c.Name, c.DeliverPolicy = name, cmp.Or(c.DeliverPolicy, DeliverAll)
	c.AckPolicy, c.ReplayPolicy = cmp.Or(c.AckPolicy, AckNone), cmp.Or(c.ReplayPolicy, "instant")
	if err := c.check(); err != nil {
		return c, nil, err
	}
	c.complete()
	filters, err = c.filters(bucket)
	return c, filters, err
}

// complete fills in the defaults, and lowers what is above a limit.
func (c *ConsumerConfig) complete() {
	if c.Durable != "" {
		c.Inactive = min(cmp.Or(c.Inactive, maxDurableInactive), maxDurableInactive)
	} else {
		c.Inactive = min(cmp.Or(c.Inactive, defaultInactive), maxInactive)
	}
	if !c.Push() {
		c.MaxWaiting = min(cmp.Or(c.MaxWaiting, maxWaiting), maxWaiting)
	}
	if c.Acknowledged() {
		c.AckWait, c.MaxDeliver = min(max(cmp.Or(c.AckWait, defaultAckWait), minAckWait), maxDurableInactive), cmp.Or(c.MaxDeliver, -1)
		if c.MaxAckPending <= 0 || c.MaxAckPending > maxAckPending {
			c.MaxAckPending = maxAckPending
		}
	}
}

func (c *ConsumerConfig) check() error {
	switch c.DeliverPolicy {
	case DeliverAll, DeliverNew, DeliverLastPerSubject, DeliverFromSequence:
	default:
		return ConsumerInvalid.Unsupported("the deliver policy %q", c.DeliverPolicy)
	}
	switch {
	case c.Name != "" && !keymap.ValidName(c.Name):
		return ConsumerInvalid.Errorf("a consumer name must be at most 255 letters, digits, - and _")
	case c.AckPolicy != AckNone && !c.Acknowledged():
		return ConsumerInvalid.Unsupported("the ack policy %q", c.AckPolicy)
	case c.Durable != "" && c.DeliverPolicy == DeliverNew:
		return ConsumerInvalid.Unsupported("a durable consumer with the deliver policy new: it would skip entries when it is created again after its node has stopped")
	case c.ReplayPolicy != "instant":
		return ConsumerInvalid.Unsupported("the replay policy %q", c.ReplayPolicy)
	case c.StartSequence < 0 || (c.StartSequence > 0) != (c.DeliverPolicy == DeliverFromSequence):
		return ConsumerInvalid.Errorf("opt_start_seq and the deliver policy %s require each other", DeliverFromSequence)
	case c.Heartbeat != 0 && c.Heartbeat < minHeartbeat:
		return ConsumerInvalid.Errorf("consumer idle heartbeat needs to be >= %v", minHeartbeat)
	case c.FlowControl && c.Heartbeat == 0:
		return ConsumerInvalid.Errorf("consumer with flow control also needs heartbeats")
	case !c.Push() && (c.FlowControl || c.Heartbeat != 0):
		return ConsumerInvalid.Errorf("flow control and idle heartbeats require a push consumer")
	case c.Inactive < 0, c.AckWait < 0, c.MaxWaiting < 0:
		return ConsumerInvalid.Errorf("inactive_threshold, ack_wait and max_waiting cannot be negative")
	case c.FilterSubject != "" && len(c.FilterSubjects) > 0:
		return ConsumerInvalid.Errorf("consumer cannot have both FilterSubject and FilterSubjects specified")
	case len(c.FilterSubjects) > api.MaxBucketFilters:
		return ConsumerInvalid.Errorf("a consumer can have at most %d filters", api.MaxBucketFilters)
	}
	return nil
}

func (c *ConsumerConfig) filters(bucket string) (filters []keymap.Filter, err error) {
	subjects := c.FilterSubjects
	if len(subjects) == 0 {
		subjects = []string{cmp.Or(c.FilterSubject, ">")}
	}
	for _, subject := range subjects {
		f, ok := keymap.ParseFilter(bucket, subject)
		if !ok {
			return nil, ConsumerInvalid.Errorf("the filter %q matches no valid key of the bucket %s", subject, bucket)
		}
		filters = append(filters, f)
	}
	return filters, nil
}

// Push reports whether entries are sent without being asked for.
func (c *ConsumerConfig) Push() bool { return c.DeliverSubject != "" }

// Ordered reports whether these are the settings of an ordered push consumer. A client replaces such a consumer when it sees a
// gap in the sequence numbers.
func (c *ConsumerConfig) Ordered() bool {
	return c.FlowControl && c.MaxDeliver == 1 && c.Durable == "" && !c.Acknowledged()
}

// Acknowledged reports whether entries are delivered again until the client acknowledges them.
func (c *ConsumerConfig) Acknowledged() bool {
	return c.AckPolicy == AckAll || c.AckPolicy == AckExplicit
}

// ConsumerInfo describes a consumer.
type ConsumerInfo struct {
	Type        string          `json:"type,omitempty"`
	Stream      string          `json:"stream_name"`
	Name        string          `json:"name"`
	Created     time.Time       `json:"created"`
	Config      *ConsumerConfig `json:"config"`
	Delivered   Sequences       `json:"delivered"`
	AckFloor    Sequences       `json:"ack_floor"`
	AckPending  int             `json:"num_ack_pending"`
	Redelivered int             `json:"num_redelivered"`
	Waiting     int             `json:"num_waiting"`
	Pending     int64           `json:"num_pending"`
	PushBound   bool            `json:"push_bound,omitempty"`
	Now         time.Time       `json:"ts"`
}

// Sequences has a consumer sequence, which counts deliveries, and the stream sequence of that delivery, which is its revision.
type Sequences struct {
	Consumer int64 `json:"consumer_seq"`
	Stream   int64 `json:"stream_seq"`
}

// Pull is the body of CONSUMER.MSG.NEXT.
type Pull struct {
	Batch     int64         `json:"batch"`
	MaxBytes  int64         `json:"max_bytes"`
	Expires   time.Duration `json:"expires"`
	NoWait    bool          `json:"no_wait"`
	Heartbeat time.Duration `json:"idle_heartbeat"`
	// OneShot is set instead of NoWait if a pull request has both no_wait and expires. Such a request waits for the first entry,
	// and ends once it has received the entries that exist.
	OneShot bool `json:"-"`
}

// ParsePull parses a pull request, which is JSON or just the number of entries.
func ParsePull(body []byte) (p Pull, err error) {
	if p.Batch, err = strconv.ParseInt(string(bytes.TrimSpace(body)), 10, 64); err != nil {
		p.Batch = 0
		if err := Decode(body, &p, BadRequest); err != nil {
			return p, err
		}
	}
	if p.Batch < 0 || p.MaxBytes < 0 || p.Expires < 0 || p.Heartbeat < 0 {
		return p, BadRequest.Errorf("Bad Request - negative value")
	}
	if p.Heartbeat > 0 {
		p.Heartbeat = max(p.Heartbeat, minHeartbeat)
	}
	p.NoWait, p.OneShot = p.NoWait && p.Expires == 0, p.NoWait && p.Expires != 0
	p.Batch, p.Expires = max(1, p.Batch), min(cmp.Or(p.Expires, maxInactive), maxInactive)
	return p, nil
}
