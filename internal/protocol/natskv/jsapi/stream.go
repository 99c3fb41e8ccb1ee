package jsapi

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/kvorum/kvorum/internal/protocol/natskv/keymap"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// StreamConfig has the settings of a stream that a bucket can have.
type StreamConfig struct {
	Name            string            `json:"name"`
	Description     string            `json:"description,omitempty"`
	Subjects        []string          `json:"subjects"`
	Retention       string            `json:"retention"`
	MaxConsumers    int64             `json:"max_consumers"`
	MaxMsgs         int64             `json:"max_msgs"`
	MaxBytes        int64             `json:"max_bytes"`
	MaxAge          time.Duration     `json:"max_age"`
	History         int64             `json:"max_msgs_per_subject"`
	MaxMsgSize      int32             `json:"max_msg_size"`
	Discard         string            `json:"discard"`
	Storage         string            `json:"storage"`
	Replicas        int               `json:"num_replicas"`
	DuplicateWindow time.Duration     `json:"duplicate_window,omitempty"`
	Compression     string            `json:"compression"`
	AllowDirect     bool              `json:"allow_direct"`
	MirrorDirect    bool              `json:"mirror_direct"`
	Sealed          bool              `json:"sealed"`
	DenyDelete      bool              `json:"deny_delete"`
	DenyPurge       bool              `json:"deny_purge"`
	AllowRollup     bool              `json:"allow_rollup_hdrs"`
	AllowMsgTTL     bool              `json:"allow_msg_ttl"`
	MarkerTTL       time.Duration     `json:"subject_delete_marker_ttl,omitempty"`
	Metadata        map[string]string `json:"metadata,omitempty"`
	Pedantic        bool              `json:"pedantic,omitempty"` // an option of the request; never stored
}

// ParseSettings reads a request to create or update a bucket.
func ParseSettings(bucket string, body []byte) (*kvpb.BucketSettings, error) {
	var c StreamConfig
	if err := Decode(body, &c, StreamInvalid); err != nil {
		return nil, err
	}
	if err := c.check(bucket); err != nil {
		return nil, err
	}
	c.Pedantic, c.AllowMsgTTL = false, c.AllowMsgTTL || c.MarkerTTL > 0
	c.MaxAge, c.MarkerTTL = c.MaxAge.Truncate(time.Millisecond), c.MarkerTTL.Truncate(time.Millisecond) // buckets store milliseconds
	maps.DeleteFunc(c.Metadata, func(name, _ string) bool { return strings.HasPrefix(name, "_nats.") })
	maxBytes := max(0, c.MaxBytes)
	c.complete(bucket)
	config, err := json.Marshal(c)
	return &kvpb.BucketSettings{
		History: c.History, TtlMillis: c.MaxAge.Milliseconds(), ExpiryMarkerMillis: c.MarkerTTL.Milliseconds(),
		MaxValueBytes: max(0, int64(c.MaxMsgSize)), MaxBytes: maxBytes, AllowTtl: c.AllowMsgTTL, Config: config,
	}, err
}

func (c *StreamConfig) check(bucket string) error {
	switch {
	case c.Name != keymap.StreamPrefix+bucket:
		return BadRequest.Errorf("stream name in subject does not match request")
	case !slices.Equal(c.Subjects, Subjects(bucket, c.Subjects)):
		return StreamInvalid.Unsupported("subjects other than %s%s.>", keymap.SubjectPrefix, bucket)
	case c.Retention != "" && c.Retention != "limits":
		return StreamInvalid.Unsupported("the retention policy %q", c.Retention)
	case c.MaxBytes > 0 && c.Discard != "new":
		return StreamInvalid.Unsupported(`discarding old entries at max_bytes: set discard to "new"`)
	case c.MaxMsgs > 0, c.MaxConsumers > 0:
		return StreamInvalid.Unsupported("max_msgs and max_consumers")
	case c.Sealed, c.DenyPurge, c.MirrorDirect:
		return StreamInvalid.Unsupported("sealed, deny_purge and mirror_direct")
	case c.History < 1 || c.History > api.MaxBucketHistory:
		return StreamInvalid.Errorf("the history (max_msgs_per_subject) must be from 1 to %d", api.MaxBucketHistory)
	case c.MaxAge < 0 || (c.MaxAge > 0 && c.MaxAge < 100*time.Millisecond):
		return StreamInvalid.Errorf("max age needs to be >= 100ms")
	case c.MarkerTTL < 0 || (c.MarkerTTL > 0 && c.MarkerTTL < time.Second):
		return StreamInvalid.Errorf("subject delete marker TTL must be at least 1 second")
	case c.Replicas < 0, c.DuplicateWindow < 0:
		return StreamInvalid.Errorf("num_replicas and duplicate_window cannot be negative")
	case !oneOf(c.Discard, "old", "new"), !oneOf(c.Storage, "file", "memory"), !oneOf(c.Compression, "none", "s2"):
		return StreamInvalid.Errorf("unknown value of discard, storage or compression")
	}
	return nil
}

// Subjects returns the subjects of a bucket's stream. That is $KV.BUCKET.* if the client has asked for it, as PHP's client does,
// and otherwise $KV.BUCKET.>. With either, the bucket accepts every key.
func Subjects(bucket string, wanted []string) []string {
	if len(wanted) == 1 && wanted[0] == keymap.SubjectPrefix+bucket+".*" {
		return wanted
	}
	return []string{keymap.SubjectPrefix + bucket + ".>"}
}

func oneOf(value, a, b string) bool { return value == "" || value == a || value == b }

// complete fills in the defaults, so that equal settings have equal JSON.
func (c *StreamConfig) complete(bucket string) {
	c.Name, c.Subjects = keymap.StreamPrefix+bucket, Subjects(bucket, c.Subjects)
	c.Retention, c.MaxConsumers, c.MaxMsgs, c.MaxBytes = "limits", -1, -1, -1
	c.Discard, c.Storage, c.Compression = cmp.Or(c.Discard, "old"), cmp.Or(c.Storage, "file"), cmp.Or(c.Compression, "none")
	c.Replicas = max(1, c.Replicas)
	if c.MaxMsgSize <= 0 {
		c.MaxMsgSize = -1
	}
	if c.DuplicateWindow == 0 {
		c.DuplicateWindow = min(2*time.Minute, cmp.Or(c.MaxAge, time.Hour))
	}
}

// StreamInfo describes a bucket.
type StreamInfo struct {
	Type    string       `json:"type,omitempty"`
	Config  StreamConfig `json:"config"`
	Created time.Time    `json:"created"`
	State   StreamState  `json:"state"`
	Domain  string       `json:"domain,omitempty"`
	Cluster *ClusterInfo `json:"cluster,omitempty"`
	Now     time.Time    `json:"ts"`
	// Total, Offset and Limit describe which page of the per-subject counts is in State.Counts.
	Total  int64 `json:"total,omitempty"`
	Offset int64 `json:"offset,omitempty"`
	Limit  int64 `json:"limit,omitempty"`
}

// ClusterInfo describes the nodes that have a bucket.
type ClusterInfo struct {
	Name     string     `json:"name"`
	Leader   string     `json:"leader,omitempty"`
	Replicas []PeerInfo `json:"replicas,omitempty"`
}

// PeerInfo describes a follower.
type PeerInfo struct {
	Name    string        `json:"name"`
	Current bool          `json:"current"`
	Offline bool          `json:"offline,omitempty"`
	Active  time.Duration `json:"active"` // the time since the follower was last heard from; 0 if that is unknown
	Lag     uint64        `json:"lag,omitempty"`
}

// StreamState summarizes a bucket's entries.
type StreamState struct {
	Messages      int64            `json:"messages"`
	Bytes         int64            `json:"bytes"`
	FirstSequence int64            `json:"first_seq"`
	FirstTime     time.Time        `json:"first_ts"`
	LastSequence  int64            `json:"last_seq"`
	LastTime      time.Time        `json:"last_ts"`
	Subjects      int64            `json:"num_subjects,omitempty"`
	Consumers     int              `json:"consumer_count"`
	Counts        map[string]int64 `json:"subjects,omitempty"` // entries per subject, for a subjects_filter
}

// StoredConfig returns the stream config that ParseSettings stored in a bucket. ok is false if the config was set through the
// native API, where it can be any bytes.
func StoredConfig(b *kvpb.Bucket) (c StreamConfig, ok bool) {
	err := json.Unmarshal(b.GetSettings().GetConfig(), &c)
	return c, err == nil && c.Name == keymap.StreamPrefix+b.GetName()
}

// InfoOf describes a bucket, whichever API created it.
func InfoOf(b *kvpb.Bucket) StreamInfo {
	settings, state := b.GetSettings(), b.GetState()
	c, ok := StoredConfig(b)
	if !ok {
		c = StreamConfig{Discard: "new", AllowDirect: true, DenyDelete: true, AllowRollup: true}
	}
	c.History, c.MaxMsgSize = max(1, settings.GetHistory()), int32(settings.GetMaxValueBytes())
	c.MaxAge = time.Duration(settings.GetTtlMillis()) * time.Millisecond
	c.MarkerTTL = time.Duration(settings.GetExpiryMarkerMillis()) * time.Millisecond
	c.AllowMsgTTL = settings.GetAllowTtl()
	c.complete(b.GetName())
	c.MaxBytes = cmp.Or(settings.GetMaxBytes(), -1)
	return StreamInfo{Config: c, Created: timeOf(b.GetCreatedNanos()), Now: time.Now().UTC(), State: StreamState{
		Messages: state.GetEntries(), Bytes: state.GetBytes(), Subjects: state.GetKeys(),
		FirstSequence: state.GetFirstRevision(), FirstTime: timeOf(state.GetFirstNanos()),
		LastSequence: state.GetLastRevision(), LastTime: timeOf(state.GetLastNanos()),
	}}
}

func timeOf(nanos int64) time.Time {
	if nanos == 0 {
		return time.Time{}
	}
	return time.Unix(0, nanos).UTC()
}

// InfoRequest is the body of STREAM.INFO.
type InfoRequest struct {
	Offset         int64  `json:"offset"`
	SubjectsFilter string `json:"subjects_filter"`
	DeletedDetails bool   `json:"deleted_details"` // accepted, but there are never details to report
}

// ListRequest is the body of STREAM.NAMES and STREAM.LIST.
type ListRequest struct {
	Offset  int64  `json:"offset"`
	Subject string `json:"subject"`
}

// Page is the common part of the responses to list requests.
type Page struct {
	Type   string `json:"type"`
	Total  int64  `json:"total"`
	Offset int64  `json:"offset"`
	Limit  int64  `json:"limit"`
}

// PurgeRequest is the body of STREAM.PURGE.
type PurgeRequest struct {
	Filter string `json:"filter"`
	Before int64  `json:"seq"`
	Keep   int64  `json:"keep"`
}

// Success answers deletes and purges.
type Success struct {
	Type    string `json:"type"`
	Success bool   `json:"success"`
	Purged  *int64 `json:"purged,omitempty"`
}

// GetRequest is the body of DIRECT.GET and STREAM.MSG.GET.
type GetRequest struct {
	Sequence int64  `json:"seq"`
	LastFor  string `json:"last_by_subj"`
	NextFor  string `json:"next_by_subj"`
}
