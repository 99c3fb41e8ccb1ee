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

// request is dev.request: how many nodes one kvorum dev asks the running one for. That one
// adds what it has to say. Until it is done, nobody may ask for another number.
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
		return r, fmt.Errorf("the running kvorum dev is an older version, which cannot resize its cluster: stop it first (%w)", err)
	}
	return r, json.Unmarshal(raw, &r)
}

func (r request) write(dir string) error { return write(filepath.Join(dir, requestFile), r) }

// ask has the dev that runs in the data folder change the number of its nodes, and returns
// when it has.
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

// activeRequest is a request that is carried out. What is written to it is told at once.
type activeRequest struct {
	request
	dir string
}

func (a *activeRequest) Write(text []byte) (int, error) {
	a.Stderr += string(text)
	return len(text), a.write(a.dir)
}

// answer does what another dev asks for, if one does.
func (l *layout) answer(ctx context.Context, stdout, stderr io.Writer, change func(nodes int, stderr io.Writer) error) {
	r, err := readRequest(l.dir)
	if err != nil || r.Done {
		return
	}
	a := &activeRequest{r, l.dir}
	err = change(r.Nodes, io.MultiWriter(stderr, a))
	if ctx.Err() != nil {
		return // whoever asks sees that this dev ends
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
