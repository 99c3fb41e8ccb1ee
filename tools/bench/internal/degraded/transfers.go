package degraded

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/kvorum/kvorum/internal/system/process"
	"github.com/kvorum/kvorum/internal/testkit/probe"
)

// transferTimeout is the timeout of both command lines.
const transferTimeout = 90 * time.Second

// transfer is a command that moves data.
type transfer struct {
	kvorum, etcdctl  string // arguments
	keys, valueBytes int    // what is stored below /data/ beforehand
	inputBytes       int
	prints           bool // it must print at least as many bytes as the values have
	endless          bool // it is ended when it has printed the last value
}

var transfers = map[string]*transfer{
	"put":      {kvorum: "put /data/0", etcdctl: "put /data/0", inputBytes: largeBytes},
	"get":      {kvorum: "get /data/0", etcdctl: "get /data/0", keys: 1, valueBytes: largeBytes, prints: true},
	"list":     {kvorum: "list /data/ -o json", etcdctl: "get --prefix /data/", keys: 1000, valueBytes: 5000, prints: true},
	"watch":    {kvorum: "watch /data/ --from 1", etcdctl: "watch --prefix /data/ --rev 1", keys: 500, valueBytes: 5000, prints: true, endless: true},
	"snapshot": {kvorum: "snapshot save backup", etcdctl: "snapshot save backup", keys: 1000, valueBytes: 5000},
}

// randomText returns printable characters that compress by no more than a quarter.
func randomText(size int) string {
	data := make([]byte, size)
	_, _ = rand.Read(data) // never fails
	return base64.StdEncoding.EncodeToString(data)[:size]
}

// measureTransfer runs a row's command on a distant host. Its failure is a result, not an error.
func (c *cluster) measureTransfer(ctx context.Context, r row) (*result, error) {
	t, lastValue := r.transfer, ""
	_, err := c.connect(ctx, c.nodes[:1], func(client probe.Client) error {
		err := client.Put(ctx, "/ready", "")
		for i := 0; i < t.keys && err == nil; i++ {
			lastValue = randomText(t.valueBytes)
			err = client.Put(ctx, fmt.Sprint("/data/", i), lastValue)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	far, err := c.net.Add("client")
	if err != nil {
		return nil, err
	}
	for _, n := range c.nodes {
		if err := c.net.Shape(far, n.Host, r.link); err != nil {
			return nil, err
		}
	}

	ctx, cancel := context.WithTimeout(ctx, transferTimeout)
	defer cancel()
	cmd, stderr, stdout := c.commandOf(ctx, t), new(strings.Builder), &output{end: cancel}
	if t.endless {
		stdout.awaited = []byte(lastValue)
	}
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(randomText(t.inputBytes)), stdout, stderr
	began := time.Now()
	if err := c.net.Inside(far, cmd.Start); err != nil {
		return nil, err
	}
	err = cmd.Wait()
	res := &result{Took: time.Since(began)}
	for _, n := range c.nodes {
		res.Bytes += c.net.RelayedBytes(far, n.Host)
	}
	res.Failed = err != nil && !stdout.complete || t.prints && len(stdout.data) < t.keys*t.valueBytes
	if res.Failed {
		fmt.Fprintf(os.Stderr, "%s on %s printed %d bytes: %v: %s\n", r.name, c.system, len(stdout.data), err, process.Tail(stderr.String(), 1))
	}
	return res, c.checkRunning()
}

// commandOf returns the system's command for a transfer, with the leader as its server.
func (c *cluster) commandOf(ctx context.Context, t *transfer) *exec.Cmd {
	line := fmt.Sprintf("kvorum --server nats://%s --timeout %v %s", c.nodes[0].at(natsPort), transferTimeout, t.kvorum)
	if c.system == etcd {
		line = fmt.Sprintf("etcdctl --endpoints %s --dial-timeout %[2]v --command-timeout %[2]v %s", c.nodes[0].at(etcdPort), transferTimeout, t.etcdctl)
	}
	words := strings.Fields(line)
	cmd := exec.CommandContext(ctx, filepath.Join(c.bin, words[0]), words[1:]...)
	cmd.Dir, cmd.Env = c.dir, []string{"HOME=" + c.dir} // without the user's settings
	return cmd
}

// output keeps what a command prints, and ends the command when that includes the awaited text, if any.
type output struct {
	data, awaited []byte
	end           func()
	complete      bool
}

func (o *output) Write(p []byte) (int, error) {
	from := max(0, len(o.data)-len(o.awaited))
	o.data = append(o.data, p...)
	if o.awaited != nil && bytes.Contains(o.data[from:], o.awaited) {
		o.complete = true
		o.end()
	}
	return len(p), nil
}
