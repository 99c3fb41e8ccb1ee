// Package idwindow makes a real cluster forget message ids.
package idwindow

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

const (
	writers = 32
	// valueBytes makes a reply about as large as a remembered one can be.
	valueBytes = api.DedupResultBytes - 300
	// txn is a write whose reply has that value, and which makes no revision.
	txn = `{"then":[{"get":{"key":"/service/idwindow"}}],"else":[{"put":{"key":"/service/idwindow","value":""}}]}`
)

// Overflow returns when the store has forgotten every message id from before the call. That takes about 20 s, and
// 18,000 writes. Its one key is below /service/, which torture leaves out of its history.
func Overflow(ctx context.Context, nc *nats.Conn) error {
	if _, err := write(ctx, nc, api.SubjectPut+"service.idwindow", rand.Text(), strings.Repeat("x", valueBytes)); err != nil {
		return err
	}
	marker := rand.Text()
	if _, err := write(ctx, nc, api.SubjectTxn, marker, txn); err != nil {
		return err
	}
	var wg sync.WaitGroup
	errs := make([]error, writers)
	for i := range writers {
		wg.Go(func() {
			for n := 0; n <= api.DedupWindowBytes/valueBytes/writers && errs[i] == nil; n++ {
				_, errs[i] = write(ctx, nc, api.SubjectTxn, rand.Text(), txn)
			}
		})
	}
	wg.Wait()
	if err := errors.Join(errs...); err != nil {
		return err
	}
	return wait.Retry(ctx, wait.Tick, func() error {
		duplicate, err := write(ctx, nc, api.SubjectTxn, marker, txn)
		if duplicate {
			return errors.New("the store still remembers the first message id")
		}
		return err
	})
}

// write repeats a request until it succeeds.
func write(ctx context.Context, nc *nats.Conn, subject, id, body string) (duplicate bool, err error) {
	err = wait.Retry(ctx, 50*time.Millisecond, func() error {
		reply, err := nc.RequestMsg(&nats.Msg{Subject: subject, Header: nats.Header{api.HeaderMsgID: {id}}, Data: []byte(body)}, 5*time.Second)
		if err != nil {
			return fmt.Errorf("%s: %w", subject, err)
		}
		if e := api.ParseError(reply.Header, reply.Data); e != nil {
			return e
		}
		duplicate = reply.Header[api.HeaderDuplicate] != nil
		return nil
	})
	return duplicate, err
}
