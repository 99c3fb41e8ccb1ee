package growth

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/kvorum/kvorum/tools/bench/internal/procs"
)

// memoryEvery is the interval at which a program's memory is sampled.
const memoryEvery = 2 * time.Millisecond

// The programs that print the value of an expression, in which kv is a client.
const (
	pythonProgram = `import os, kvorum
with kvorum.connect(os.environ["KVORUM_SERVER"]) as kv:
    print(%s)`
	typeScriptProgram = `import { connect } from "kvorum";
const kv = await connect(process.env.KVORUM_SERVER);
const count = async (items) => { let n = 0; for await (const _ of items) n++; return n; };
const first = async (items) => { for await (const item of items) return item; };
console.log(%s);
await kv.close();`
)

// finished is the output of a program, with what it has used.
type finished struct {
	output     []byte
	cpuSeconds float64
	peakBytes  int64
}

func (f finished) String() string { return string(f.output) }

// runProgram runs an expression of Python or TypeScript, or a command of the shell. Its environment names only this site's servers.
func (s *site) runProgram(ctx context.Context, step string) (finished, error) {
	argv, dir := []string{"sh", "-c", "exec " + step}, s.files
	switch kind, expression, _ := strings.Cut(step, " "); kind {
	case "python":
		argv = []string{filepath.Join(s.packages, "python/bin/python"), "-c", fmt.Sprintf(pythonProgram, expression)}
	case "typescript":
		argv, dir = []string{"node", "--input-type=module", "-e", fmt.Sprintf(typeScriptProgram, expression)}, filepath.Join(s.packages, "npm")
	}
	// With a file, this process has no output to copy while the program runs.
	output, err := os.Create(filepath.Join(s.files, "output"))
	if err != nil {
		return finished{}, err
	}
	defer output.Close()
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = dir, output, output
	cmd.Env = []string{"PATH=" + s.bin + ":" + os.Getenv("PATH"), "HOME=" + s.files, "TMPDIR=" + s.files, "EDITOR=sed -i s/^/1/",
		"KVORUM_SERVER=" + s.natsURL, "ETCDCTL_ENDPOINTS=" + s.etcdURL, "ETCDCTL_COMMAND_TIMEOUT=" + rowTimeout.String()}
	if err := cmd.Start(); err != nil {
		return finished{}, err
	}
	peak := procs.PeakMemory(ctx, memoryEvery, cmd.Process.Pid)
	failure := cmd.Wait()
	f := finished{cpuSeconds: (cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()).Seconds(), peakBytes: peak()[0]}
	if f.output, err = os.ReadFile(output.Name()); failure != nil {
		return f, fmt.Errorf("%w: %s", failure, excerpt(textOf(f)))
	}
	return f, err
}

// excerpt is the end of an output, for an error.
func excerpt(text string) string { return text[max(0, len(text)-400):] }
