package svc

import (
	"context"
	"io"
	"log/slog"
	"strings"
	"testing"
)

func TestAddressesAreValidated(t *testing.T) {
	defer slog.SetDefault(slog.Default())
	for args, want := range map[string]int{
		"--listen :4222 --etcd-listen [::]:2379":   ExitOK,
		"--listen h:0 --etcd-listen h:0":           ExitOK,
		"--routes a:1,b:2 --peers a=a:1,b=[::1]:2": ExitOK,
		"--nats a,tls://u:p%2F@b:2,ws://c/path":    ExitOK,
		"--advertise fe80::1%eth0":                 ExitOK,
		"--listen 4222":                            ExitUsage,
		"--listen nats://h:4222":                   ExitUsage,
		"--listen http://h":                        ExitUsage,
		"--listen h:65536":                         ExitUsage,
		"--listen h:1 --etcd-listen h:1":           ExitUsage,
		"--routes a:1,b":                           ExitUsage,
		"--peers a=http://a:1":                     ExitUsage,
		"--nats nats://h:70000":                    ExitUsage,
		"--nats nats://u:1/s3cret@h":               ExitUsage,
		"--advertise h:4222":                       ExitUsage,
		"--pprof-listen 0.0.0.0:6060":              ExitUsage,
	} {
		for _, mode := range []string{"", " --print-config"} {
			fs := Flags("test")
			for _, name := range []string{"listen", "etcd-listen", "peers", "nats", "advertise"} {
				fs.String(name, "", "")
			}
			fs.StringSlice("routes", nil, "")
			var stderr strings.Builder
			err := parse(fs, fs, strings.Fields(args+mode), "", io.Discard, io.Discard)
			if code := exitCode(context.Background(), &stderr, "test", err); code != want || strings.Contains(stderr.String(), "s3cret") {
				t.Errorf("%s%s: exit code %d, want %d: %s", args, mode, code, want, &stderr)
			}
		}
	}
}
