package migrate

import (
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/kvorum/kvorum/internal/protocol/natskv/jsapi"
	"github.com/kvorum/kvorum/internal/protocol/natskv/keymap"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// settings converts the bucket's configuration.
func (s *ImportSource) settings() (*kvpb.BucketSettings, error) {
	from := s.info.Config
	if from.Mirror != nil {
		return nil, fmt.Errorf("the bucket is a mirror: import it from its origin, the stream %q", from.Mirror.Name)
	}
	maxBytes := from.MaxBytes
	if from.Discard != jetstream.DiscardNew { // Kvorum's quota refuses writes, and never removes old entries as the source does
		maxBytes = -1
	}
	config, err := json.Marshal(jsapi.StreamConfig{
		Name: from.Name, Subjects: jsapi.Subjects(s.bucket, from.Subjects), Description: from.Description, Metadata: from.Metadata,
		History: from.MaxMsgsPerSubject, MaxAge: from.MaxAge, MaxBytes: maxBytes, MaxMsgSize: from.MaxMsgSize, MarkerTTL: from.SubjectDeleteMarkerTTL,
		AllowMsgTTL: from.AllowMsgTTL, AllowDirect: from.AllowDirect, AllowRollup: from.AllowRollup, DenyDelete: from.DenyDelete,
		// Most of the following settings have no effect in Kvorum, but a program that creates its bucket at every start expects
		// them unchanged.
		Replicas: from.Replicas, DuplicateWindow: from.Duplicates,
		Discard: jsonName(from.Discard), Storage: jsonName(from.Storage), Compression: jsonName(from.Compression),
	})
	if err != nil {
		return nil, err
	}
	settings, err := jsapi.ParseSettings(s.bucket, config)
	if err != nil {
		return nil, fmt.Errorf("the bucket's settings cannot be imported: %w", err)
	}
	return settings, nil
}

func jsonName(value json.Marshaler) string {
	text, _ := value.MarshalJSON() // an unknown value gets the default
	return strings.Trim(string(text), `"`)
}

// importedEntry is a message of the source.
type importedEntry struct {
	subject  string
	header   nats.Header
	value    []byte
	revision uint64
	time     time.Time
}

// key returns the entry's key in Kvorum.
func (e *importedEntry) key(bucket string) ([]byte, error) {
	name, key, ok := keymap.Split(e.subject)
	if stored, valid := keymap.Key(name, key); ok && valid && name == bucket {
		return stored, nil
	}
	return nil, fmt.Errorf("revision %d of the source has the subject %q, which is not a valid key of the bucket: remove it there", e.revision, e.subject)
}

func (e *importedEntry) operation() kvpb.BucketWriteRequest_Operation {
	switch operation, reason := e.header.Get("KV-Operation"), e.header.Get(jetstream.MarkerReasonHeader); {
	case operation == "DEL", operation == "" && reason == "Remove":
		return kvpb.BucketWriteRequest_DELETE
	case operation == "PURGE", reason != "":
		return kvpb.BucketWriteRequest_PURGE
	}
	return kvpb.BucketWriteRequest_PUT
}

// ttlMillis returns the time to live that the entry has left, as a value for BucketWriteRequest.TtlMillis: -1 for never, and 0
// for the bucket's default.
func (e *importedEntry) ttlMillis(settings *kvpb.BucketSettings, now time.Time) (int64, error) {
	header, life := e.header.Get(jetstream.MsgTTLHeader), time.Duration(settings.GetTtlMillis())*time.Millisecond
	own, err := time.ParseDuration(header)
	if seconds, invalid := strconv.ParseUint(header, 10, 31); invalid == nil {
		own, err = time.Duration(seconds)*time.Second, nil
	}
	never := strings.EqualFold(header, "never")
	switch {
	case header != "" && !never && err != nil:
		return 0, fmt.Errorf("its time to live %q is invalid", header)
	case settings.GetExpiryMarkerMillis() == 0 && (own > 0 || (never && life > 0)):
		return 0, errors.New("it has its own time to live, which requires a bucket with a marker TTL")
	case never && e.operation() == kvpb.BucketWriteRequest_PUT && (settings.GetAllowTtl() || settings.GetExpiryMarkerMillis() > 0):
		return -1, nil
	case settings.GetExpiryMarkerMillis() == 0:
		return 0, nil
	case own > 0 && (life == 0 || own < life):
		life = own
	case life == 0:
		return 0, nil
	}
	return max(min(life-now.Sub(e.time), life), time.Second).Milliseconds(), nil
}

// noteFormat is the note of an imported entry. It has the entry's revision and time in the source, and ImportSource.origin.
const noteFormat = "imported: revision %d of %s from the JetStream bucket created %s"

func (e *importedEntry) note(origin string) string {
	return fmt.Sprintf(noteFormat, e.revision, e.time.UTC().Format(time.RFC3339), origin)
}

// importedAs parses a note of noteFormat, and returns the entry's revision and time in the source. It returns zeros if the entry
// was not imported from this origin.
func importedAs(note, origin string) (revision uint64, at time.Time) {
	var written, from string
	if _, err := fmt.Sscanf(note, noteFormat, &revision, &written, &from); err != nil || from != origin {
		return 0, time.Time{}
	}
	at, err := time.Parse(time.RFC3339, written)
	if err != nil {
		return 0, time.Time{}
	}
	return revision, at
}
