package keys

import (
	"errors"
	"fmt"
	"strings"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/services/console/internal/display"
	"github.com/kvorum/kvorum/services/console/internal/page"
)

// nameWarning warns if the name of a new key in a folder is empty, or repeats the slash with which the folder ends.
func (e *edit) nameWarning() string {
	switch inFolder := strings.HasSuffix(e.Prefix, "/"); {
	case inFolder && e.Name == "":
		return fmt.Sprintf("the name is empty, so the key is %q, like its folder", e.Key)
	case inFolder && strings.HasPrefix(e.Name, "/"):
		return fmt.Sprintf("the key %q has two slashes in a row, because the name is added to %q", e.Key, e.Prefix)
	}
	return ""
}

// bucketNote says which settings of a key's bucket a save would ignore, or returns "". They apply only to the KeyValue API.
func bucketNote(v *page.Visit, key string, size int, expires bool) (string, error) {
	name := string(api.BucketOf([]byte(key)))
	if inBucket := api.CheckBucketName(name) == nil; !inBucket {
		return "", nil
	}
	var resp kvpb.BucketResponse
	err := v.Call(v.Ctx, api.SubjectBucketInfo, &kvpb.BucketInfoRequest{Name: name}, &resp)
	if errors.Is(err, client.ErrNotFound) {
		return "", nil
	}
	var effects []string
	settings := resp.GetBucket().GetSettings()
	if ttl := display.Millis(settings.GetTtlMillis()); ttl > 0 && !expires {
		effects = append(effects, "the key will not expire after "+page.DurationField(ttl))
	}
	if largest := settings.GetMaxValueBytes(); largest > 0 && int64(size) > largest {
		effects = append(effects, "the value is saved although it exceeds "+display.Size(largest))
	}
	if len(effects) == 0 {
		return "", page.UnlessDenied(err)
	}
	return "The settings of the bucket " + name + " apply only to writes through the NATS KeyValue API. So " + strings.Join(effects, ", and ") + ".", nil
}
