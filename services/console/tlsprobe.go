package console

import (
	"bufio"
	"cmp"
	"encoding/json"
	"io"
	"net"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/svc"
)

// greetingBytesMax bounds the INFO line of a NATS server.
const greetingBytesMax = 64 << 10

// demandsTLS reports whether the first server that answers requires TLS. A client would switch to it whatever the URL says.
func demandsTLS(urls string) bool {
	for _, address := range svc.List(urls) {
		if !strings.Contains(address, "://") {
			address = "nats://" + address
		}
		u, err := url.Parse(address)
		if err != nil || u.Scheme != "nats" {
			continue
		}
		if info, err := greeting(net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), strconv.Itoa(nats.DefaultPort)))); err == nil {
			return info.TLSRequired
		}
	}
	return false
}

// greeting reads the INFO line that a NATS server sends before any TLS handshake or login.
func greeting(address string) (info nats.ServerInfo, err error) {
	conn, err := net.DialTimeout("tcp", address, nats.DefaultTimeout)
	if err != nil {
		return info, err
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(nats.DefaultTimeout)) // if the connection is closed, the read fails too
	line, err := bufio.NewReader(io.LimitReader(conn, greetingBytesMax)).ReadString('\n')
	if err == nil {
		err = json.Unmarshal([]byte(strings.TrimPrefix(line, "INFO ")), &info)
	}
	return info, err
}
