package console

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// manyLeases has more leases than the page lists. It still shows every lock.
func manyLeases(t *testing.T, b *tab, s store) {
	var grants sync.WaitGroup
	for worker := range 30 {
		grants.Go(func() {
			for i := range 100 {
				lease, err := s.GrantLease(t.Context(), time.Hour)
				if err == nil {
					_, err = s.Put(t.Context(), fmt.Sprint("/alive/", worker, "-", i), nil, client.WithLease(lease.ID))
				}
				if err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	grants.Wait()
	for i := range 6 {
		s.contend(fmt.Sprint("/many/m", i), "the holder")
	}
	b.goTo("/locks")
	b.has("/many/m0", "/many/m1", "/many/m2", "/many/m3", "/many/m4", "/many/m5", "queued ")
	must.Equal(t, eval[bool](b, `document.querySelector("table").previousElementSibling.textContent.startsWith("Only the first")`), true)
	b.fill("prefix", "/many/")
	b.press(".search button")
	b.lacks("Only the first", "/alive/")
	must.Equal(t, eval[int](b, `document.querySelectorAll(".lock").length`), 6)
}

// requestRates counts the operations of the KeyValue API.
func requestRates(t *testing.T, b *tab, s store) {
	js := must.In(t).Get(jetstream.New(s.Conn()))
	kv := must.In(t).Get(js.CreateKeyValue(waittest.Context(t), jetstream.KeyValueConfig{Bucket: "rates"}))
	b.goTo("/")
	// rate returns the current number of a graph.
	rate := func(graph int) float64 {
		return eval[float64](b, fmt.Sprintf(`Number(document.querySelectorAll(".curves b")[%d].textContent.replaceAll("\u2009", "")) || 0`, graph))
	}
	waittest.Until(t, "the earlier requests to pass", func() bool { return rate(0) < 2 && rate(1) == 0 })
	waittest.Until(t, "reads and writes in the graphs", func() bool {
		for range 10 {
			must.In(t).Get(kv.Put(waittest.Context(t), "k", nil))
			must.In(t).Get(kv.Get(waittest.Context(t), "k"))
		}
		return rate(0) > 2 && rate(1) > 2
	})
}

// longListOfChanges says where it is cut, leads to the rest, and waits while text is selected.
func longListOfChanges(t *testing.T, b *tab, s store) {
	const rows = `document.querySelectorAll("#changes .name").length`
	s.put("/long/first", "")
	b.goTo("/live?prefix=/long/")
	b.lacks("only a part")
	eval[bool](b, `getSelection().selectAllChildren(document.querySelector("#changes .name")), true`)
	s.put("/long/second", "")
	b.until("the pause", shows("paused while text is selected"))
	b.lacks("/long/second")
	eval[bool](b, `getSelection().removeAllRanges(), true`)
	b.until("the end of the pause", shows("/long/second"))
	for part := range 5 {
		s.fill(fmt.Sprint("/long/", part, "/"), 200, "")
		b.until("the changes", shows(fmt.Sprint("/long/", part, "/00199")))
	}
	must.Equal(t, eval[int](b, rows), 1000)
	b.has("only a part")
	b.press("#cut a")
	b.has("/long/first", "/long/second", "earlier changes")
	must.Equal(t, eval[int](b, rows), 2)
	b.goTo("/live?prefix=/long/")
	b.press("#cut a")
	b.has("/long/3/00199", "/long/3/00000")
	must.Equal(t, eval[int](b, rows), 200)
}

func noFanout(t *testing.T, b *tab, c *harness.Cluster) {
	b.goTo("/live?prefix=/unwatched/")
	c.Fanouts[0].Kill()
	store{t, c.Client()}.put("/unwatched/k", "written meanwhile")
	b.until("the news", `!document.getElementById("lost").hidden`)
	b.has("no watch fan-out")
	c.Fanouts[0].Start()
	b.until("the change", shows("written meanwhile"))
}

func fieldErrors(t *testing.T, b *tab, s store) {
	must.In(t).Get(s.ChangeUsers(t.Context(), client.AddUser(&client.Login{Name: "slowed"})))
	for _, tt := range []struct {
		path, says string
		fields     []string // the first is wrong
	}{
		{"/set-bucket", "Largest value: enter less than 2GiB", []string{"max-value", "5GiB", "name", "refused"}},
		{"/set-bucket", "History: enter a number from 1 to 64", []string{"history", "65", "name", "refused"}},
		{"/set-bucket", "Time to live: enter a duration from 100ms", []string{"ttl", "5ms", "name", "refused"}},
		{"/set-quota", "Prefix: a quota needs a prefix", []string{"prefix", "", "keys", "1"}},
		{"/set-rule", "Versions: enter a number from 1 to 10000", []string{"versions", "10001", "prefix", "/refused/"}},
		{"/set-limits?user=slowed", `Leases: "many" is not a whole number`, []string{"leases", "many"}},
		{"/add-user", "Public nkeys: number 1 is not", []string{"nkeys", "x", "name", "refused", "no-password", "on"}},
	} {
		b.goTo(tt.path)
		b.fill(tt.fields...)
		b.press(apply)
		b.has(tt.says)
		must.Equal(t, eval[string](b, `document.querySelector("[aria-invalid]").name`), tt.fields[0])
	}
	b.goTo("/set-limits?user=slowed")
	b.fill("write-rate", "1500000")
	b.press(apply)
	b.goTo("/users")
	b.has("writes: 1.4 MiB/s")
}

// commands name the server, and can be copied.
func commands(t *testing.T, b *tab, s store) {
	b.goTo("/key?key=/app/it's")
	eval[bool](b, `navigator.clipboard.writeText = async (text) => { window.copied = text }, true`)
	b.has("nats --server 'nats://" + s.Conn().ConnectedAddr() + "'")
	eval[bool](b, `document.querySelector(".nats [data-copy]").click(), true`)
	b.until("the copy", `window.copied === document.querySelector(".nats pre").textContent`)
	must.Equal(t, eval[int](b, `document.querySelectorAll(".nats [data-copy]:not([hidden])").length`), 2)
}
