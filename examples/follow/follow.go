// Command follow keeps a copy of the keys below /db/ with nats.go alone. docs/use/nats.md explains the steps.
package main

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
)

const servers = "nats://127.0.0.1:4222,nats://127.0.0.1:4223,nats://127.0.0.1:4224"

var prefix = toSubject("/db")

// use gets each state of the copy, never half of a transaction. Put your own code here.
func use(keys map[string]string) {
	fmt.Printf("%q\n", keys)
}

func list(nc *nats.Conn) (keys map[string]string, store string, revision int64, err error) {
	keys = map[string]string{}
	var request []byte
	for {
		reply, err := nc.Request("kv.list."+prefix, request, 5*time.Second)
		if err != nil {
			return nil, "", 0, err
		}
		if reply.Header.Get("Kv-Error") != "" {
			return nil, "", 0, errors.New(reply.Header.Get("Nats-Service-Error"))
		}
		var page struct {
			Kvs []struct {
				Key, Value string
				KeyBytes   []byte `json:"key_base64"`
				ValueBytes []byte `json:"value_base64"`
			}
			Revision int64 `json:",string"`
			Continue string
		}
		if err := json.Unmarshal(reply.Data, &page); err != nil {
			return nil, "", 0, err
		}
		for _, kv := range page.Kvs {
			keys[kv.Key+string(kv.KeyBytes)] = kv.Value + string(kv.ValueBytes)
		}
		if page.Continue == "" {
			return keys, reply.Header.Get("Kv-Cluster-Uid"), page.Revision, nil
		}
		request = fmt.Appendf(nil, `{"continue":%q}`, page.Continue)
	}
}

// follow lists the keys, and applies events until they must be listed again.
func follow(nc *nats.Conn, events chan *nats.Msg) error {
	keys, store, listed, err := list(nc)
	if err != nil {
		return err
	}
	use(keys)
	level := strings.Count(prefix, ".") + 1
	for {
		event := <-events
		if event == nil || event.Header.Get("Kv-Error") != "" || event.Header.Get("Kv-Cluster-Uid") != store {
			return nil
		}
		revision, _ := strconv.ParseInt(event.Header.Get("Kv-Revision"), 10, 64)
		if revision <= listed {
			continue
		}
		longKey, _ := url.PathUnescape(event.Header.Get("Kv-Key"))
		key := cmp.Or(longKey, toKey(strings.TrimPrefix(event.Subject, "kvwatch.")))
		if event.Header.Get("Kv-Event") == "put" {
			keys[key] = string(event.Data)
		} else {
			delete(keys, key)
		}
		if !strings.HasSuffix(strings.Fields(event.Header.Get("Kv-Since"))[level], "+") {
			use(keys)
		}
	}
}

func main() {
	events := make(chan *nats.Msg, 65536) // nil means that events may be lost
	nc, err := nats.Connect(servers, nats.MaxReconnects(-1), nats.PingInterval(2*time.Second),
		nats.DisconnectErrHandler(func(*nats.Conn, error) { events <- nil }),
		nats.ErrorHandler(func(_ *nats.Conn, _ *nats.Subscription, err error) {
			log.Print(err) // such as a slow consumer
			events <- nil
		}))
	if err != nil {
		log.Fatal(err)
	}
	if _, err := nc.ChanSubscribe("kvwatch."+prefix+".>", events); err != nil {
		log.Fatal(err)
	}
	for {
		if err := follow(nc, events); err != nil {
			log.Print(err)
			time.Sleep(time.Second)
		}
	}
}
