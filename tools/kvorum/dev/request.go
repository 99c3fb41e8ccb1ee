package dev

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"
)

// request is the content of the file dev.request, through which a second kvorum dev asks the running one to resize the cluster.
// The running process adds its output and the result. Until Done is set, requests for another number of nodes are refused.
type request struct {
	Nodes  int    `json:"nodes"`
	Done   bool   `json:"done"`
	Stdout string `json:"stdout,omitempty"`
	Stderr string `json:"stderr,omitempty"`
	Error  string `json:"error,omitempty"`
}

const requestFile = "dev.request"

func readRequest(dir string) (r request, err error) {
	raw, err := os.ReadFile(filepath.Join(dir, requestFile))
	if err != nil {
		return r, err
	}
	return r, json.Unmarshal(raw, &r)
}

func (r request) write(dir string) error { return write(filepath.Join(dir, requestFile), r) }

// ask requests a resize from the kvorum dev that is running in the data directory, and waits until it has finished.
func ask(ctx context.Context, opts options, stdout, stderr io.Writer) error {
	r, err := readRequest(opts.dataDir)
	if err != nil {
		return err
	}
	if _, err := os.Stat(filepath.Join(opts.dataDir, passwordFile)); opts.secure && err != nil {
		return errors.New("the running cluster has no TLS: stop its kvorum dev, and restart it with --secure")
	}
	if !r.Done && r.Nodes != opts.nodes {
		return fmt.Errorf("another kvorum dev is resizing the cluster to %d nodes: try again when it has finished", r.Nodes)
	}
	fmt.Fprintf(stderr, "kvorum dev: asking the running kvorum dev to resize the cluster to --nodes %d\n", opts.nodes)
	if err := (request{Nodes: opts.nodes}).write(opts.dataDir); err != nil {
		return err
	}
	look := time.NewTicker(lookEvery)
	defer look.Stop()
	for told := 0; ; {
		select {
		case <-ctx.Done():
			return errors.New("interrupted: the running kvorum dev continues the resize")
		case <-look.C:
		}
		r, err := readRequest(opts.dataDir)
		if err != nil {
			return err
		}
		fmt.Fprint(stderr, r.Stderr[min(told, len(r.Stderr)):])
		told = len(r.Stderr)
		if r.Done && r.Nodes == opts.nodes {
			fmt.Fprint(stdout, r.Stdout)
			if r.Error != "" {
				return errors.New(r.Error)
			}
			return nil
		}
		release, err := lock(opts.dataDir)
		if err == nil {
			release()
		}
		if err == nil || r.Nodes != opts.nodes {
			return errors.New("the running kvorum dev exited before the resize finished: restart it to continue")
		}
	}
}

// activeRequest is a request that is being carried out. Write saves output in the file at once, so that the requesting process
// can print it.
type activeRequest struct {
	request
	dir string
}

func (a *activeRequest) Write(text []byte) (int, error) {
	a.Stderr += string(text)
	return len(text), a.write(a.dir)
}

// answer carries out the pending resize request of another kvorum dev, if there is one.
func (l *layout) answer(ctx context.Context, stdout, stderr io.Writer, change func(nodes int, stderr io.Writer) error) {
	r, err := readRequest(l.dir)
	if err != nil || r.Done {
		return
	}
	a := &activeRequest{r, l.dir}
	err = change(r.Nodes, io.MultiWriter(stderr, a))
	if ctx.Err() != nil {
		return // the requesting process notices that this one has exited
	}
	a.Done = true
	if err != nil {
		a.Error = err.Error()
		fmt.Fprintf(stderr, "kvorum dev: %v\n", err)
	} else {
		a.Stdout = l.announce() + "ready\n"
		fmt.Fprint(stdout, a.Stdout)
	}
	if err := a.write(l.dir); err != nil {
		fmt.Fprintf(stderr, "kvorum dev: cannot reply to the resize request: %v\n", err)
	}
}
