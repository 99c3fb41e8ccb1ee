package handover

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/kvorum/kvorum/internal/natsbus/internal/accounts"
	"github.com/kvorum/kvorum/internal/natsbus/internal/natsx"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// tap is a connection of this process to one account, which keeps replies and publishes them again. It does not use nats.go,
// which would turn a reply's status line, such as "NATS/1.0 404", into headers that nats.js does not take for a status.
//
// Errors of writes are ignored: they mean that the handover's time is over.
type tap struct {
	h        *Handover
	conn     net.Conn
	interest natsx.Interest
	pong     wait.Signal

	mu       sync.Mutex
	inboxes  []*inbox  // by the id of the subscription
	released time.Time // when a reply was last published
}

type inbox struct {
	client  *client
	subject string // with its wildcard
	kept    []byte // the commands that publish its replies
}

func (h *Handover) openTap(account *server.Account, password string) (*tap, error) {
	conn, err := h.srv.InProcessConn()
	if err != nil {
		return nil, err
	}
	context.AfterFunc(h.ctx, func() { _ = conn.Close() })
	t := &tap{h: h, conn: conn, interest: natsx.InterestIn(account), pong: wait.NewSignal()}
	go t.read()
	_, err = fmt.Fprintf(conn, `CONNECT {"verbose":false,"protocol":1,"echo":false,"headers":true,"user":%q,"pass":%q}`+"\r\n",
		accounts.UserHandover+account.Name, password)
	return t, err
}

func (t *tap) subscribe(c *client, subjects []string) {
	var commands []byte
	t.mu.Lock()
	for _, subject := range subjects {
		commands = fmt.Appendf(commands, "SUB %s %d\r\n", subject, len(t.inboxes))
		t.inboxes = append(t.inboxes, &inbox{client: c, subject: subject})
	}
	t.mu.Unlock()
	_, _ = t.conn.Write(commands)
}

// unsubscribe stops keeping replies. Those of other servers would only arrive twice.
func (t *tap) unsubscribe() {
	var commands []byte
	for id := range t.inboxes {
		commands = fmt.Appendf(commands, "UNSUB %d\r\n", id)
	}
	_, _ = t.conn.Write(commands)
	t.flush()
}

// release publishes the replies of the inboxes that have moved, and returns the number of inboxes whose replies are left.
func (t *tap) release() (left int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, in := range t.inboxes {
		switch {
		case in.kept == nil:
		case t.interest.RemoteLiteral(in.subject):
			_, _ = t.conn.Write(in.kept)
			in.kept, t.released = nil, time.Now()
		default:
			left++
		}
	}
	return left
}

// awaitDelivery gives the other servers time to read the last replies. Stopping this server resets its routes, and a server
// that fails to write to a route drops what it has not read from it.
func (t *tap) awaitDelivery() {
	t.flush()
	t.mu.Lock()
	delivered := t.released.Add(deliveredAfter)
	t.mu.Unlock()
	time.Sleep(time.Until(delivered))
}

// flush returns when the server has processed all that was written, and what it had queued for the tap has been read.
func (t *tap) flush() {
	if _, err := io.WriteString(t.conn, "PING\r\n"); err == nil {
		select {
		case <-t.pong:
		case <-t.h.ctx.Done():
		}
	}
}

// read reads what the server sends. The server is in this process, so its lines are well formed.
func (t *tap) read() {
	for in := bufio.NewReader(t.conn); ; {
		line, err := in.ReadString('\n')
		if err != nil {
			return
		}
		switch args := strings.Split(strings.TrimSuffix(line, "\r\n"), " "); args[0] {
		case "PONG":
			t.pong.Notify()
		case "MSG", "HMSG": // SUBJECT ID [REPLY] [HEADER-SIZE] SIZE
			size, _ := strconv.Atoi(args[len(args)-1])
			data := make([]byte, size+len("\r\n"))
			if _, err := io.ReadFull(in, data); err != nil {
				return
			}
			t.keep(args, data)
		}
	}
}

func (t *tap) keep(args []string, data []byte) {
	verb, sizes := "PUB", 1
	if args[0] == "HMSG" {
		verb, sizes = "HPUB", 2
	}
	id, _ := strconv.Atoi(args[2])
	t.mu.Lock()
	defer t.mu.Unlock()
	// A consumer's entry has a reply subject, and arrives under its key's subject. Publishing that would write the key.
	in, subject, hasReply := t.inboxes[id], args[1], len(args) > 3+sizes
	if hasReply || !server.SubjectMatchesFilter(subject, in.subject) {
		return
	}
	in.client.replied.Store(true)
	if t.h.keptBytes.Add(int64(len(subject)+len(data))) <= keptBytesMax {
		in.kept = append(fmt.Appendf(in.kept, "%s %s %s\r\n", verb, subject, strings.Join(args[3:], " ")), data...)
	}
}
