package migrate

import (
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/client"
)

func TestRunAllStopsAtOutage(t *testing.T) {
	for _, lost := range []string{"Kvorum", "source"} {
		t.Run(lost, func(t *testing.T) {
			s, src, _ := filledSource(t)
			must.In(t).Get(src.js.CreateKeyValue(t.Context(), jetstream.KeyValueConfig{Bucket: "c"}))
			c := client.New(src.js.Conn(), client.Timeout(100*time.Millisecond)) // no node answers there
			defer c.Close()
			all, err := Account{Conn: src.js.Conn(), Timeout: time.Minute}.RunAll(t.Context(), c, func(bucket string) ImportOptions {
				if bucket != "" && lost == "source" {
					s.Shutdown()
					src.js.Conn().Close()
				}
				return ImportOptions{Warn: func(string) {}}
			})
			if err == nil || len(all) != 1 {
				t.Errorf("%d of 2 buckets were tried: %v", len(all), err)
			}
		})
	}
}
