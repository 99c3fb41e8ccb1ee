package process

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/kvorum/kvorum/libs/api/kvjson"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/shared/lockkey"
	"github.com/kvorum/kvorum/libs/shared/slots"
	"github.com/kvorum/kvorum/tools/kvorum/internal/command"
)

// readQueue returns the keys of the holders and waiters of the lock or semaphore queue with this name, in queue order.
func readQueue(ctx context.Context, c *client.Client, name string) (queue []client.KeyValue, _ error) {
	for kv, err := range c.List(ctx, client.Prefix(name+"/")) {
		if err != nil {
			return nil, err
		}
		if of, ok := lockkey.Name(kv.Key, kv.Lease); ok && of == name {
			queue = append(queue, kv)
		}
	}
	slices.SortFunc(queue, func(a, b client.KeyValue) int { return cmp.Compare(a.CreateRevision, b.CreateRevision) })
	return queue, nil
}

// printQueue prints who holds a lock and who waits for it, in their order, and then the same for the
// semaphore of that name.
func printQueue(s *command.Session, ctx context.Context, name string) error {
	c, err := s.Connect(ctx)
	if err != nil {
		return err
	}
	lock, err := readQueue(ctx, c, name)
	if err != nil {
		return err
	}
	semaphore, err := readQueue(ctx, c, slots.Queue(name))
	if err != nil {
		return err
	}
	if len(lock)+len(semaphore) == 0 {
		fmt.Fprintf(s.Err, "kvorum: nobody holds %s\n", command.KeyText(name))
		return command.ErrNo
	}
	err = printContenders(s, lock, "STATE\tFENCE\tLEASE\tWHO", func(kv client.KeyValue) (int, string) { return 1, s.Cell(kv.Value) })
	if err != nil {
		return err
	}
	return printContenders(s, semaphore, "STATE\tREVISION\tLEASE\tLIMIT\tWHO", func(kv client.KeyValue) (int, string) {
		limit, who := slots.Parse(kv.Value)
		return max(limit, 1), fmt.Sprintf("%d\t%s", limit, s.Cell([]byte(who)))
	})
}

// printContenders prints a queue, unless it is empty. describe returns a contender's limit and the last cells of its row.
func printContenders(s *command.Session, queue []client.KeyValue, heading string, describe func(client.KeyValue) (limit int, cells string)) error {
	if len(queue) == 0 {
		return nil
	}
	var rows []string
	for ahead, kv := range queue {
		limit, cells := describe(kv)
		state := "waits"
		if ahead < limit {
			state = "holds"
		}
		if s.Output == "json" { // the key's object, with one more field
			object, err := kvjson.Marshal(kv.Proto())
			if err != nil {
				return err
			}
			rows = append(rows, fmt.Sprintf(`%s,"state":%q}`, object[:len(object)-1], state))
			continue
		}
		rows = append(rows, fmt.Sprintf("%s\t%d\t%016x\t%s", state, kv.CreateRevision, uint64(kv.Lease), cells))
	}
	if s.Output == "json" {
		return s.Print(nil, rows...)
	}
	return s.Table(heading, rows)
}
