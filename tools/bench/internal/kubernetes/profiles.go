package kubernetes

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
)

// profiles are the connections on which processes are being asked for CPU profiles. The length of the workload is not
// known in advance, so each request asks for a day. Closing the sending side cancels it, and the profile so far is the answer.
type profiles []*net.TCPConn

func (r *run) beginProfiles(addresses []string) (p profiles, err error) {
	if r.profiles == "" {
		return nil, nil
	}
	for _, address := range addresses {
		conn, err := new(net.Dialer).DialContext(r.ctx, "tcp", address)
		if err == nil {
			p = append(p, conn.(*net.TCPConn))
			_, err = fmt.Fprintf(conn, "GET /debug/pprof/profile?seconds=86400 HTTP/1.1\r\nHost: %s\r\n\r\n", address)
		}
		if err != nil {
			p.close()
			return nil, err
		}
	}
	return p, nil
}

// save writes ROLE.cpu.pprof and ROLE.heap.pprof for each process.
func (p profiles) save(ctx context.Context, dir string, roles []string) error {
	defer context.AfterFunc(ctx, p.close)()
	for i, conn := range p {
		if err := errors.Join(os.MkdirAll(dir, 0o755), conn.CloseWrite()); err != nil {
			return err
		}
		cpu, err := http.ReadResponse(bufio.NewReader(conn), nil)
		if err != nil {
			return err
		}
		if err := saveBody(cpu, filepath.Join(dir, roles[i]+".cpu.pprof")); err != nil {
			return err
		}
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+conn.RemoteAddr().String()+"/debug/pprof/heap?gc=1", nil)
		if err != nil {
			return err
		}
		heap, err := http.DefaultClient.Do(req)
		if err != nil {
			return err
		}
		if err := saveBody(heap, filepath.Join(dir, roles[i]+".heap.pprof")); err != nil {
			return err
		}
	}
	return nil
}

func saveBody(resp *http.Response, path string) error {
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		return err
	}
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("no profile for %s: %s: %s", path, resp.Status, body)
	}
	return os.WriteFile(path, body, 0o644)
}

func (p profiles) close() {
	for _, conn := range p {
		_ = conn.Close() // it may be closed already
	}
}
