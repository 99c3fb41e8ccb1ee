package certs_test

import (
	"crypto/tls"
	"crypto/x509"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/certs"
	"github.com/kvorum/kvorum/internal/testkit/must"
)

// exchanges are the ways in which people and Kubernetes replace files. Each returns
// the files to use, and what replaces them by those of another folder.
var exchanges = map[string]func(t *testing.T, files certs.Files) (certs.Files, func(certs.Files)){
	"written in place": func(t *testing.T, files certs.Files) (certs.Files, func(certs.Files)) {
		return files, func(next certs.Files) {
			must.WriteFile(t, files.Cert, must.ReadFile(t, next.Cert))
			must.WriteFile(t, files.Key, must.ReadFile(t, next.Key))
			must.WriteFile(t, files.CA, must.ReadFile(t, next.CA))
		}
	},
	"renamed": func(t *testing.T, files certs.Files) (certs.Files, func(certs.Files)) {
		return files, func(next certs.Files) {
			for from, to := range map[string]string{next.Cert: files.Cert, next.Key: files.Key, next.CA: files.CA} {
				must.OK(t, os.Rename(from, to))
			}
		}
	},
	"in a folder behind a link": func(t *testing.T, files certs.Files) (certs.Files, func(certs.Files)) {
		mount := t.TempDir()
		data := filepath.Join(mount, "..data")
		point := func(dir string) {
			must.OK(t, os.Symlink(dir, data+"_tmp"))
			must.OK(t, os.Rename(data+"_tmp", data))
		}
		point(filepath.Dir(files.Cert))
		seen := func(path string) string {
			link := filepath.Join(mount, filepath.Base(path))
			must.OK(t, os.Symlink(filepath.Join("..data", filepath.Base(path)), link))
			return link
		}
		return certs.Files{Cert: seen(files.Cert), Key: seen(files.Key), CA: seen(files.CA)},
			func(next certs.Files) { point(filepath.Dir(next.Cert)) }
	},
}

// After an exchange of everything, the CA too, new connections use the new files,
// and those from before stay.
func TestExchange(t *testing.T) {
	for name, prepare := range exchanges {
		t.Run(name, func(t *testing.T) {
			before, after := newCA(t), newCA(t)
			files, exchange := prepare(t, issue(t, before, certs.Node, "node-1", "127.0.0.1"))
			next := issue(t, after, certs.Node, "node-1", "127.0.0.1")
			oldPeer, _ := load(t, issue(t, before, certs.Node, "node-2"))
			newPeer, _ := load(t, issue(t, after, certs.Node, "node-2"))

			s, log := load(t, files)
			s.ReloadEvery(time.Hour)
			routes, server := configOrFatal(t)(s.NodeConfig()), configOrFatal(t)(s.ServerConfig())
			stays := connect(t, routes, configOrFatal(t)(oldPeer.NodeConfig()))
			stays.talk(t)
			exchange(next)
			if e := connect(t, routes, configOrFatal(t)(oldPeer.NodeConfig())); e.serverErr != nil || e.clientErr != nil {
				t.Error("the files were looked at too early:", e.serverErr, e.clientErr)
			}
			s.ReloadEvery(0)
			for range 2 {
				if e := connect(t, routes, configOrFatal(t)(newPeer.NodeConfig())); e.serverErr != nil || e.clientErr != nil {
					t.Error("a peer of the new CA dials:", e.serverErr, e.clientErr)
				}
				if e := connect(t, configOrFatal(t)(newPeer.NodeConfig()), routes); e.serverErr != nil || e.clientErr != nil {
					t.Error("a peer of the new CA listens:", e.serverErr, e.clientErr)
				}
			}
			if e := connect(t, routes, configOrFatal(t)(oldPeer.NodeConfig())); e.serverErr == nil {
				t.Error("a peer of the old CA still comes in")
			}
			client := newPeer.ClientConfig()
			client.ServerName = "127.0.0.1"
			if e := connect(t, server, client); e.clientErr != nil {
				t.Error("a client with the new CA:", e.clientErr)
			}
			if roots, _ := s.Roots(); !roots.Equal(client.RootCAs) {
				t.Error("clients still get the old CA")
			}
			stays.talk(t)
			if log.count("reloaded the TLS files") != 1 || log.count("WARN") != 0 {
				t.Error("the log:", log.text.String())
			}
		})
	}
}

// Whatever is wrong with new files, the last good ones stay, and the log says why
// once, however often they are looked at.
func TestBrokenNewFiles(t *testing.T) {
	ca, other := newCA(t), newCA(t)
	user := issue(t, ca, certs.User, "alice")
	peer, _ := load(t, issue(t, ca, certs.Node, "node-2"))
	stranger := issue(t, other, certs.Node, "node-1")
	for _, tt := range []struct {
		name   string
		change func(f certs.Files)
		want   string
	}{
		{"gone", func(f certs.Files) { os.Remove(f.Cert) }, "no such file"},
		{"empty", func(f certs.Files) { must.WriteFile(t, f.Key, "") }, "is empty"},
		{"half", func(f certs.Files) { must.WriteFile(t, f.Cert, must.ReadFile(t, f.Cert)[:300]) }, "corrupt or missing"},
		{"another key", func(f certs.Files) { must.WriteFile(t, f.Key, must.ReadFile(t, user.Key)) }, "does not match the certificate"},
		{"a user's", func(f certs.Files) {
			must.WriteFile(t, f.Key, must.ReadFile(t, user.Key))
			must.WriteFile(t, f.Cert, must.ReadFile(t, user.Cert))
		}, "is not a node certificate"},
		{"of another CA", func(f certs.Files) {
			must.WriteFile(t, f.Key, must.ReadFile(t, stranger.Key))
			must.WriteFile(t, f.Cert, must.ReadFile(t, stranger.Cert))
		}, "unknown authority"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			files := issue(t, ca, certs.Node, "node-1")
			good := must.ReadFile(t, files.Cert)
			s, log := load(t, files)
			routes := configOrFatal(t)(s.NodeConfig())
			tt.change(files)
			for range 3 {
				if e := connect(t, routes, configOrFatal(t)(peer.NodeConfig())); e.serverErr != nil || e.clientErr != nil {
					t.Error("the old files are not used:", e.serverErr, e.clientErr)
				}
			}
			if log.count("keeping the previous ones") != 1 || log.count(tt.want) != 1 {
				t.Errorf("the log, which should say %q once: %s", tt.want, log.text.String())
			}
			files = issue(t, ca, certs.Node, "node-1")
			e := connect(t, routes, configOrFatal(t)(peer.NodeConfig()))
			if e.clientErr != nil || string(good) == string(must.ReadFile(t, files.Cert)) || log.count("reloaded the TLS files") != 1 {
				t.Error("good files are not used:", e.clientErr, log.text.String())
			}
		})
	}
}

// A process that runs for months says when its certificate is about to end.
func TestEndsSoon(t *testing.T) {
	ca := newCA(t)
	files := issue(t, ca, certs.Node, "node-1")
	s, log := load(t, files)
	saveForged(t, files, forge(t, ca, func(*x509.Certificate) {}))
	for range 3 {
		if e := connect(t, configOrFatal(t)(s.ServerConfig()), &tls.Config{InsecureSkipVerify: true}); e.clientErr != nil {
			t.Fatal(e.clientErr)
		}
	}
	if log.count("expires on") != 1 {
		t.Error("the log:", log.text.String())
	}
	if warning, err := files.Check(); err != nil || !strings.Contains(warning, files.Cert+" expires on") {
		t.Errorf("%q, %v", warning, err)
	}
}

// A CA that is added to the file counts, while the certificate stays.
func TestSecondCA(t *testing.T) {
	ca, other := newCA(t), newCA(t)
	files := issue(t, ca, certs.Node, "node-1")
	s, _ := load(t, files)
	server := configOrFatal(t)(s.ServerConfig())
	alice := pair(t, issue(t, other, certs.User, "alice"))
	client := &tls.Config{InsecureSkipVerify: true, GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &alice, nil }}
	if e := connect(t, server, client); e.serverErr == nil {
		t.Error("a user of an unknown CA")
	}
	must.WriteFile(t, files.CA, append(must.ReadFile(t, files.CA), must.ReadFile(t, other.Files().CA)...))
	if e := connect(t, server, client); e.serverErr != nil {
		t.Error(e.serverErr)
	}
}

// A pipe can be read once. Nobody waits for it again.
func TestPipe(t *testing.T) {
	files := issue(t, newCA(t), certs.Node, "node-1")
	all := append(must.ReadFile(t, files.Cert), must.ReadFile(t, files.Key)...)
	pipe := filepath.Join(t.TempDir(), "pipe")
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Skip("no pipes here:", err)
	}
	written := make(chan error)
	go func() { written <- os.WriteFile(pipe, all, 0) }()
	s, log := load(t, certs.Files{Cert: pipe})
	must.OK(t, <-written)
	for range 2 {
		if e := connect(t, configOrFatal(t)(s.ServerConfig()), &tls.Config{InsecureSkipVerify: true}); e.clientErr != nil {
			t.Error(e.clientErr)
		}
	}
	if log.count("WARN") > 0 {
		t.Error("the log:", log.text.String())
	}
}
