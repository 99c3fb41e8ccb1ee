package cli_test

import (
	"context"
	"net"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/tools/kvorum/cli"
)

func TestInterruptionIsNotATimeout(t *testing.T) {
	for line, want := range map[string]string{
		"get /a":         "kvorum: interrupted\n",
		"lock --list /a": "kvorum: interrupted\n",
		"put /a 1":       "kvorum: interrupted: the last write may have taken effect\n",
		"del /a /b":      "kvorum: /a, after 0 keys were deleted: interrupted: the last write may have taken effect\n",
	} {
		t.Run(line, func(t *testing.T) {
			ctx, interrupt := context.WithCancel(t.Context())
			defer interrupt()
			url := cluster(t, map[string]func(*nats.Msg) *nats.Msg{"kv.>": func(*nats.Msg) *nats.Msg {
				interrupt()
				return nil
			}})
			var output strings.Builder
			code := cli.Main(ctx, append(strings.Fields(line), "--server", url), cli.Streams{In: strings.NewReader(""), Out: &output, Err: &output})
			must.Equal(t, output.String(), want)
			must.Equal(t, code, cli.ExitError)
		})
	}
}

func TestInterruptionWhileConnecting(t *testing.T) {
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	listener := must.In(t).Get(net.Listen("tcp", "127.0.0.1:0"))
	defer listener.Close()
	go func() {
		if conn, err := listener.Accept(); err == nil {
			interrupt()
			conn.Close()
		}
	}()
	var output strings.Builder
	code := cli.Main(ctx, []string{"get", "/a", "--server", listener.Addr().String()}, cli.Streams{In: strings.NewReader(""), Out: &output, Err: &output})
	mustContain(t, output.String(), "kvorum: interrupted: cannot connect to ")
	must.Equal(t, code, cli.ExitError)
}
