package conformance

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"os"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
)

// goDriver is the driver of the Go client. It reports the loss of a lock or a lease, and the timeout
// of a waiter, with the kinds that the packages have for them.
type goDriver struct {
	client  *client.Client
	stops   sync.Map // of context.CancelFunc, by the id of the command
	handles sync.Map // of *client.Mutex and *client.View

	writing sync.Mutex
	output  *json.Encoder
}

func runGoDriver() {
	d := &goDriver{output: json.NewEncoder(os.Stdout)}
	input := json.NewDecoder(os.Stdin)
	for {
		var cmd command
		if input.Decode(&cmd) != nil {
			return
		}
		ctx, stop := context.WithCancel(client.WithNote(context.Background(), cmd.Note))
		d.stops.Store(cmd.ID, stop)
		go func() {
			r, err := d.run(ctx, cmd)
			if err != nil {
				r.Error = cmp.Or(r.Error, string(api.KindOf(err)), "untyped")
				r.Message = err.Error()
				r.MaybeApplied = api.KindOf(err).Unknown()
			}
			r.Done = true
			d.reply(cmd, r)
		}()
	}
}

func (d *goDriver) reply(cmd command, r reply) {
	d.writing.Lock()
	defer d.writing.Unlock()
	r.ID = cmd.ID
	if err := d.output.Encode(r); err != nil {
		panic(err)
	}
}

func duration(seconds float64) time.Duration { return time.Duration(seconds * float64(time.Second)) }

func entryOf(kv client.KeyValue) entry {
	return entry{Key: []byte(kv.Key), Value: kv.Value, CreateRevision: kv.CreateRevision, ModRevision: kv.ModRevision, Version: kv.Version, Note: kv.Note}
}

func snapshotReply(s *client.Snapshot) reply {
	r := reply{Revision: s.Revision()}
	for kv := range s.List("") {
		r.Entries = append(r.Entries, entryOf(kv))
	}
	return r
}

// viewReply fails once a refused login has ended the view, as the views of the packages do.
func viewReply(ctx context.Context, view *client.View) (reply, error) {
	delay, fromCache, age := view.Err(), view.FromCache(), view.Age()
	snapshot := view.Snapshot()
	r := snapshotReply(snapshot)
	r.ClusterUID, r.FromCache, r.Age = snapshot.ClusterUID(), fromCache, age.Seconds()
	if delay == nil {
		return r, nil
	}
	r.Delay = delay.Error()
	ctx, cancel := context.WithTimeout(ctx, pollInterval)
	defer cancel()
	if _, err := view.Next(ctx, snapshot); errors.Is(err, client.ErrUnauthenticated) {
		return reply{Error: "login_failed"}, err
	}
	return r, nil
}

func (d *goDriver) run(ctx context.Context, cmd command) (r reply, err error) {
	key := string(cmd.Key)
	target, _ := d.handles.Load(cmd.Target)
	switch cmd.Op {
	case "connect":
		d.client, err = client.Connect(ctx, cmd.Servers, connectOptions(cmd)...)
	case "stop":
		stop, _ := d.stops.Load(cmd.Target)
		stop.(context.CancelFunc)()
	case "put":
		return d.put(ctx, cmd)
	case "get":
		kv, err := d.client.Get(ctx, key)
		if errors.Is(err, client.ErrNotFound) {
			return r, nil
		}
		return reply{Entries: []entry{entryOf(kv)}}, err
	case "delete":
		result, err := d.client.Delete(ctx, key)
		return reply{Succeeded: err == nil && result.Deleted > 0}, err
	case "list":
		snapshot, err := d.client.Snapshot(ctx, client.Prefix(key))
		if err != nil {
			return r, err
		}
		return snapshotReply(snapshot), nil
	case "swap":
		txn := d.client.Txn().If(client.ModRevision(string(cmd.Keys[0])).Equal(cmd.Revision))
		for _, key := range cmd.Keys {
			txn = txn.Then(client.Put(string(key), cmd.Value))
		}
		result, err := txn.Commit(ctx)
		if err != nil {
			return r, err
		}
		return reply{Succeeded: result.Succeeded, Revision: result.Revision}, nil
	case "fenced":
		result, err := d.client.Txn().If(target.(*client.Mutex).Held()).Then(client.Put(key, cmd.Value)).Commit(ctx)
		if err == nil && !result.Succeeded {
			r.Error = "lock_lost"
		}
		return r, err
	case "watch":
		return r, d.watch(ctx, cmd)
	case "view":
		var options []client.ViewOption
		if cmd.Path != "" {
			options = append(options, client.CacheFile(cmd.Path, nil))
		}
		view, err := d.client.View(ctx, client.Prefix(key), options...)
		d.handles.Store(cmd.ID, view)
		return r, err
	case "snapshot":
		return viewReply(ctx, target.(*client.View))
	case "lock", "lease":
		return d.hold(ctx, cmd)
	default:
		panic("unknown command " + cmd.Op)
	}
	return r, err
}

func connectOptions(cmd command) []client.Option {
	options := []client.Option{client.GivenServersOnly(), client.SubjectPrefix(cmd.SubjectPrefix)}
	if cmd.Timeout != 0 {
		options = append(options, client.Timeout(duration(cmd.Timeout)))
	}
	if cmd.AllowOffline {
		options = append(options, client.AllowOffline())
	}
	if cmd.Creds != "" {
		options = append(options, client.NATS(nats.UserCredentials(cmd.Creds)))
	}
	if cmd.TokenFile != "" {
		options = append(options, client.NATS(nats.TokenHandler(func() string { return string(must.OrPanic(os.ReadFile(cmd.TokenFile))) })))
	}
	if cmd.Secrets != "" {
		login := func() (string, string) { return "app", string(must.OrPanic(os.ReadFile(cmd.Secrets + "/password"))) }
		options = append(options, client.NATS(append(tlsFiles(cmd.Secrets), nats.UserInfoHandler(login))...))
	}
	return options
}

func (d *goDriver) put(ctx context.Context, cmd command) (reply, error) {
	var options []client.WriteOption
	if cmd.IfRevision != nil {
		options = append(options, client.IfRevision(*cmd.IfRevision))
	}
	if cmd.TTL != 0 {
		options = append(options, client.WithTTL(duration(cmd.TTL)))
	}
	result, err := d.client.Put(ctx, string(cmd.Key), cmd.Value, options...)
	if err != nil {
		return reply{}, err
	}
	return reply{Revision: result.Revision}, nil
}

func (d *goDriver) watch(ctx context.Context, cmd command) error {
	w, err := d.client.Watch(ctx, client.Prefix(string(cmd.Key)), client.From(cmd.Revision+1))
	if err != nil {
		return err
	}
	defer w.Close()
	d.reply(cmd, reply{})
	for change, err := range w.Revisions() {
		if err != nil && ctx.Err() == nil {
			return err
		}
		if err != nil {
			break
		}
		r := reply{Revision: change.Revision}
		for _, event := range change.Events {
			e := entryOf(event.KV)
			e.Deleted = event.Delete
			r.Entries = append(r.Entries, e)
		}
		d.reply(cmd, r)
	}
	return nil
}

func acquire(ctx context.Context, mutex *client.Mutex, cmd command) (r reply, err error) {
	if cmd.Try {
		fence, ok, err := mutex.TryLock(ctx)
		if err == nil && !ok {
			return reply{Error: "lock_timeout"}, errors.New("the lock is held")
		}
		return reply{Fence: fence}, err
	}
	waiting, cancel := context.WithTimeout(ctx, cmp.Or(duration(cmd.Timeout), time.Hour))
	defer cancel()
	r.Fence, err = mutex.Lock(waiting)
	if err != nil && waiting.Err() != nil {
		r.Error = "lock_timeout"
	}
	return r, err
}

func (d *goDriver) hold(ctx context.Context, cmd command) (r reply, err error) {
	session, err := d.client.NewSession(context.Background(), client.SessionTTL(duration(cmd.TTL)))
	if err != nil {
		return r, err
	}
	defer func() { go session.Close(context.Background()) }() // Without a network, it would delay the reply.
	problem := session.Err
	if cmd.Op == "lease" {
		_, err = d.client.Put(ctx, string(cmd.Key), nil, client.WithLease(session.Lease()))
	} else {
		mutex := client.NewMutex(session, string(cmd.Key))
		d.handles.Store(cmd.ID, mutex)
		problem = mutex.Err
		r, err = acquire(ctx, mutex, cmd)
	}
	if err != nil {
		return r, err
	}
	d.reply(cmd, r)
	for {
		at := now() / 1000
		if err := problem(); err != nil {
			r.Error = cmd.Op + "_lost"
			return r, err
		}
		r.From, r.Until = cmp.Or(r.From, at), at
		select {
		case <-ctx.Done():
			return r, nil
		case <-time.After(10 * time.Millisecond):
		}
	}
}
