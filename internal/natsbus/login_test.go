package natsbus

import (
	"bufio"
	"encoding/json"
	"errors"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"

	"github.com/kvorum/kvorum/internal/natsbus/internal/accounts"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
)

// directory is a Login for tests: it knows clients by what they prove. Who proves nothing
// is anonymous where "" is in it.
type directory struct {
	mu      sync.Mutex
	clients map[string]Client
	busy    bool // "not now"
	asked   []Credentials
}

// users is a directory of principals who may see all events.
func users(principals ...string) *directory {
	d := &directory{clients: map[string]Client{}}
	for _, p := range principals {
		d.clients[p] = Client{Principal: p, Since: 1, Allow: accounts.Events}
	}
	return d
}

func (d *directory) login(c Credentials) (Client, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.asked = append(d.asked, c)
	if d.busy {
		return Client{}, api.Errorf(api.KindOverloaded, "too many logins")
	}
	proof := c.Proven + c.Nkey + c.Token + c.Certificate
	if c.Password == "secret of "+c.User {
		proof += c.User
	}
	client, ok := d.clients[proof]
	if !ok {
		return Client{}, api.Errorf(api.KindLoginFailed, "wrong name or password")
	}
	return client, nil
}

func (d *directory) set(principal string, client Client) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.clients[principal] = client
}

func (d *directory) now(principal string) (Client, bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	client, ok := d.clients[principal]
	return client, ok
}

// count is how often Login was asked.
func (d *directory) count() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.asked)
}

func (d *directory) config(name string, routes ...string) ClientConfig {
	cfg := clientConfig(name, "127.0.0.1:0", routes...)
	cfg.Login = d.login
	return cfg
}

// as is the option to connect as a user of a directory, or as nobody.
func as(user string) nats.Option {
	if user == "" {
		return nats.UserInfo("", "")
	}
	return nats.UserInfo(user, "secret of "+user)
}

// mirror answers requests of all clients with the subject on which they arrive.
func mirror(t *testing.T, b *ClientBus) {
	t.Helper()
	for _, s := range []string{"kv.>", As("*") + "kv.>"} {
		subscribe(t, service(t, b), s, "q", func(m *nats.Msg) { _ = m.Respond([]byte(m.Subject)) })
	}
}

func answer(t *testing.T, nc *nats.Conn, subject string) string {
	t.Helper()
	m, err := nc.Request(subject, nil, patience)
	if err != nil {
		t.Fatalf("%s: %v", subject, err)
	}
	return string(m.Data)
}

// Each way to log in leads to the principal, and nothing else that a client says does.
func TestWaysToLogIn(t *testing.T) {
	pair, err := nkeys.CreateUser()
	must.OK(t, err)
	key, err := pair.PublicKey()
	must.OK(t, err)
	other, err := nkeys.CreateUser()
	must.OK(t, err)
	d := users("7", "token", "system", "gateway")
	d.set(key, Client{Principal: "8"})
	d.set("mistake", Client{Principal: accounts.KV})
	b := startClient(t, d.config("a"))
	mirror(t, b)
	for principal, how := range map[string]nats.Option{
		"7": as("7"), "token": nats.Token("token"), "8": nats.Nkey(key, pair.Sign),
		"system": nats.Token(SecretToken("system", "swordfish")), "gateway": nats.Token(SecretToken("gateway", "swordfish")),
	} {
		if got := answer(t, dial(t, b, how), "kv.get.x"); got != "kvas."+principal+".kv.get.x" {
			t.Errorf("%s asks on %s", principal, got)
		}
	}
	for what, how := range map[string][]nats.Option{
		"nothing": nil, "a wrong password": {nats.UserInfo("7", "")}, "the key of another": {nats.Nkey(key, other.Sign)},
		"another secret": {nats.Token(SecretToken("system", "trout"))}, "the name of a principal": {nats.UserInfo("system", "")},
		"a principal called like the clients' account": {as("mistake")},
		"the password of the process":                  {nats.UserInfo(accounts.UserDelegate, b.server.Password)},
	} {
		if nc, err := nats.Connect(b.URL(), how...); !errors.Is(err, nats.ErrAuthorization) {
			t.Errorf("%s: %v", what, err)
			if err == nil {
				nc.Close()
			}
		}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, c := range d.asked {
		if c.Address == "" || strings.HasPrefix(c.Token, "kv-system-"+SecretToken("system", "swordfish")[10:]) {
			t.Errorf("Login was asked about %+v", c)
		}
	}
}

// While authentication is disabled, it does not matter what a client says, and it is told that it
// needs to say nothing.
func TestAnonymousWhileUsersDoNotCount(t *testing.T) {
	asked := make(chan Credentials, 10)
	cfg := clientConfig("a", "127.0.0.1:0")
	cfg.Login = func(c Credentials) (Client, error) {
		asked <- c
		return Client{}, nil
	}
	b, without := startClient(t, cfg), startClient(t, clientConfig("b", "127.0.0.1:0"))
	mirror(t, b)
	mirror(t, without)
	for _, how := range []nats.Option{nats.Name("anybody"), as("7"), nats.Token(SecretToken("gateway", cfg.Secret))} {
		if got := answer(t, dial(t, b, how), "kv.get.x"); got != "kv.get.x" {
			t.Errorf("asks on %s", got)
		}
	}
	if c := []Credentials{first(t, asked), first(t, asked), first(t, asked)}; c[0].Proven != "" || c[1].User != "7" || c[2].Proven != "gateway" || c[2].Token != "" {
		t.Errorf("Login was asked about %+v", c)
	}
	if got := answer(t, dial(t, without), "kv.get.x"); got != "kv.get.x" {
		t.Errorf("without Login: asks on %s", got)
	}
	if nc, err := nats.Connect(without.URL(), as("7")); !errors.Is(err, nats.ErrAuthorization) {
		nc.Close()
		t.Errorf("without Login, a user: %v", err)
	}
	for _, bus := range []*ClientBus{b, without} {
		if info := infoOf(t, bus); info["auth_required"] != nil {
			t.Errorf("a client is told to log in: %v", info)
		}
	}
}

// infoOf is what a server says to who connects.
func infoOf(t *testing.T, b *ClientBus) (info map[string]any) {
	t.Helper()
	conn, err := net.Dial("tcp", strings.TrimPrefix(b.URL(), "nats://"))
	must.OK(t, err)
	defer conn.Close()
	line, err := bufio.NewReader(conn).ReadString('\n')
	if err == nil {
		err = json.Unmarshal([]byte(strings.TrimPrefix(line, "INFO ")), &info)
	}
	if err != nil {
		t.Fatalf("%s: %v", line, err)
	}
	return info
}

// A client that cannot be checked now is not told that it may not connect, so that it
// tries again for as long as that takes.
func TestNotNow(t *testing.T) {
	d := users("7")
	d.busy = true
	b := startClient(t, d.config("a"))
	mirror(t, b)
	if nc, err := nats.Connect(b.URL(), as("7")); err == nil || errors.Is(err, nats.ErrAuthorization) {
		nc.Close()
		t.Fatalf("a client that cannot be checked: %v", err)
	}
	connected := make(chan struct{})
	nc := dial(t, b, as("7"), nats.RetryOnFailedConnect(true), nats.MaxReconnects(-1), nats.ReconnectWait(1),
		nats.ConnectHandler(func(*nats.Conn) { close(connected) }))
	mustEventually(t, "it tries again", func() bool { return d.count() > 5 })
	d.mu.Lock()
	d.busy = false
	d.mu.Unlock()
	first(t, connected)
	if got := answer(t, nc, "kv.get.x"); got != "kvas.7.kv.get.x" {
		t.Errorf("asks on %s", got)
	}
}

// Who says CONNECT again is who that proves, and not who it was.
func TestConnectTwice(t *testing.T) {
	d := users("7", "8")
	b := startClient(t, d.config("a"))
	mirror(t, b)
	conn, err := net.Dial("tcp", strings.TrimPrefix(b.URL(), "nats://"))
	must.OK(t, err)
	defer conn.Close()
	lines := bufio.NewScanner(conn)
	var heard []string
	for _, user := range []string{"7", "8"} {
		ask := `CONNECT {"verbose":false,"user":"` + user + `","pass":"secret of ` + user + "\"}\r\nSUB _INBOX.a 1\r\nPUB kv.get.x _INBOX.a 0\r\n\r\n"
		must.OK(t, must.Err(conn.Write([]byte(ask))))
		for lines.Scan() && !strings.HasPrefix(lines.Text(), "kvas.") {
		}
		heard = append(heard, lines.Text())
	}
	if !slices.Equal(heard, []string{"kvas.7.kv.get.x", "kvas.8.kv.get.x"}) {
		t.Errorf("asked on %q", heard)
	}
}
