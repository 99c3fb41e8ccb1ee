package migrate

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/kvorum/kvorum/internal/protocol/natskv/jsapi"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// warnOfSettings names the settings in which the bucket differs from the source. It compares all settings that the NATS client
// knows, so that a newly added setting is not missed.
func (t *importTarget) warnOfSettings(from jetstream.StreamConfig, warn func(string)) error {
	from.Metadata = maps.Clone(from.Metadata)
	maps.DeleteFunc(from.Metadata, func(name, _ string) bool { return strings.HasPrefix(name, "_nats.") })
	var to jetstream.StreamConfig
	var source, target map[string]any
	if err := recode(jsapi.InfoOf(&kvpb.Bucket{Name: t.bucket, Settings: t.settings}).Config, &to); err != nil {
		return err
	}
	if err := errors.Join(recode(from, &source), recode(to, &target)); err != nil {
		return err
	}
	differing := maps.Clone(source)
	maps.Copy(differing, target)
	maps.DeleteFunc(differing, func(name string, _ any) bool { return reflect.DeepEqual(source[name], target[name]) })
	switch names := strings.Join(slices.Sorted(maps.Keys(differing)), ", "); {
	case names == "":
	case t.exists:
		warn("the existing bucket keeps these settings, which differ from the source's: " + names)
	default:
		warn("these settings do not exist in Kvorum and are omitted: " + names)
	}
	return nil
}

func recode(from, to any) error {
	text, err := json.Marshal(from)
	if err != nil {
		return err
	}
	return json.Unmarshal(text, to)
}

// check fails for an entry that Kvorum would refuse.
func (t *importTarget) check(key []byte, e *importedEntry) error {
	limit := t.settings.GetMaxValueBytes()
	switch put := e.operation() == kvpb.BucketWriteRequest_PUT; {
	case len(key) > api.MaxKeyBytes:
		return fmt.Errorf("the key has %d bytes, more than %d", len(key), api.MaxKeyBytes)
	case put && len(key)+len(e.value) > api.MaxRequestBytes:
		return fmt.Errorf("key and value have %d bytes, more than %d", len(key)+len(e.value), api.MaxRequestBytes)
	case put && limit > 0 && int64(len(e.value)) > limit:
		return fmt.Errorf("the value has %d bytes, more than the bucket's limit of %d", len(e.value), limit)
	}
	_, err := e.ttlMillis(t.settings, e.time)
	return err
}

// countLosses records the information that is lost when an entry is copied.
func (t *importTarget) countLosses(lost *Losses, key []byte, e *importedEntry) {
	put := e.operation() == kvpb.BucketWriteRequest_PUT
	for name := range e.header {
		// The headers that are named here are not lost: they are instructions for the write, or are converted.
		if name != "KV-Operation" && name != jetstream.MsgTTLHeader && name != jetstream.MsgRollup && name != jetstream.MarkerReasonHeader &&
			!strings.HasPrefix(name, "Nats-Expected-") {
			lost.Add("entries whose headers were omitted", 1, key)
			break
		}
	}
	lost.If(!put && len(e.value) > 0, "markers whose value was omitted", key)
	lost.If(e.header.Get(jetstream.MarkerReasonHeader) != "", "markers whose reason was omitted", key)
	lost.If((!put && t.settings.GetTtlMillis() == 0 && e.header.Get(jetstream.MsgTTLHeader) == "") ||
		(!put && strings.EqualFold(e.header.Get(jetstream.MsgTTLHeader), "never")), "permanent markers that now expire, with the history of their keys", key)
	lost.If(t.settings.GetTtlMillis() > 0 && t.settings.GetExpiryMarkerMillis() == 0, "entries whose TTL started again, because the bucket has no marker TTL", key)
}
