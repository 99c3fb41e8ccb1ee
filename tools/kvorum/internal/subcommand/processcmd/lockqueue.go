package processcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kvorum/kvorum/libs/api/kvjson"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/shared/lockkey"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
)

// readQueues returns the queues of the locks and semaphores whose keys begin with prefix, by their names. A queue has the keys of
// the holders and waiters, in their order.
func readQueues(ctx context.Context, c *client.Client, prefix string) (map[string][]client.KeyValue, error) {
	queues := map[string][]client.KeyValue{}
	for kv, err := range c.List(ctx, client.Prefix(prefix)) {
		if err != nil {
			return nil, err
		}
		if name, ok := lockkey.Name(kv.Key, kv.Lease); ok {
			queues[name] = append(queues[name], kv)
		}
	}
	for _, queue := range queues {
		slices.SortFunc(queue, func(a, b client.KeyValue) int { return cmp.Compare(a.CreateRevision, b.CreateRevision) })
	}
	return queues, nil
}

// readQueue returns the queue with this name.
func readQueue(ctx context.Context, c *client.Client, name string) ([]client.KeyValue, error) {
	queues, err := readQueues(ctx, c, name+"/")
	return queues[name], err
}

// printQueue prints who holds a lock and who waits for it, in their order, and then the same for the semaphore of that name. A name
// that ends with a slash selects all locks and semaphores below it.
func printQueue(s *subcommand.Session, ctx context.Context, name string) error {
	c, err := s.Connect(ctx)
	if err != nil {
		return err
	}
	queues, err := readQueues(ctx, c, strings.TrimSuffix(name, "/")+"/")
	if err != nil {
		return err
	}
	below := strings.HasSuffix(name, "/")
	locks := contenderTable{session: s, named: below, heading: "STATE\tFENCE\tLEASE\tWHO"}
	semaphores := contenderTable{session: s, named: below, heading: "STATE\tREVISION\tLEASE\tLIMIT\tWHO"}
	for _, queue := range slices.Sorted(maps.Keys(queues)) {
		switch semaphore, isSemaphore := strings.CutSuffix(queue, lockkey.SemaphoreQueue("")); {
		case isSemaphore && (semaphore == name || (below && strings.HasPrefix(semaphore, name))):
			err = semaphores.add(semaphore, queues[queue], func(kv client.KeyValue) (int, string) {
				limit, who := lockkey.ParseSlot(kv.Value)
				return max(limit, 1), fmt.Sprintf("%d\t%s", limit, s.Cell([]byte(who)))
			})
		case queue == name || (below && !isSemaphore && strings.HasPrefix(queue, name)):
			err = locks.add(queue, queues[queue], func(kv client.KeyValue) (int, string) { return 1, s.Cell(kv.Value) })
		}
		if err != nil {
			return err
		}
	}
	if len(locks.rows)+len(semaphores.rows) > 0 {
		return errors.Join(locks.print(), semaphores.print())
	}
	if below {
		s.Logf("nobody holds a lock below %s", subcommand.KeyText(name))
	} else {
		s.Logf("nobody holds %s", subcommand.KeyText(name))
	}
	return subcommand.ErrNo
}

// contenderTable collects the rows of queues.
type contenderTable struct {
	session *subcommand.Session
	named   bool // a row begins with the name of its lock or semaphore
	heading string
	rows    []string
}

// add adds a queue. describe returns a contender's limit and the last cells of its row.
func (t *contenderTable) add(name string, queue []client.KeyValue, describe func(client.KeyValue) (limit int, cells string)) error {
	for ahead, kv := range queue {
		limit, cells := describe(kv)
		state := "waits"
		if ahead < limit {
			state = "holds"
		}
		row := fmt.Sprintf("%s\t%d\t%016x\t%s", state, kv.CreateRevision, uint64(kv.Lease), cells)
		if t.session.Output == "json" { // the key's object, with one more field
			object, err := kvjson.Marshal(kv.Proto())
			if err != nil {
				return err
			}
			row = fmt.Sprintf(`%s,"state":%q}`, object[:len(object)-1], state)
		} else if t.named {
			row = subcommand.KeyText(name) + "\t" + row
		}
		t.rows = append(t.rows, row)
	}
	return nil
}

// print prints the table, unless it is empty.
func (t *contenderTable) print() error {
	switch {
	case len(t.rows) == 0 || t.session.Output == "json":
		return t.session.Print(nil, t.rows...)
	case t.named:
		return t.session.Table("NAME\t"+t.heading, t.rows)
	}
	return t.session.Table(t.heading, t.rows)
}
