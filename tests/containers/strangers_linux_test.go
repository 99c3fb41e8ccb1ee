package containers

import (
	"crypto/tls"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/network"
	"github.com/kvorum/kvorum/internal/testkit/stranger"
	"github.com/kvorum/kvorum/tests/harness"
)

// TestClientsBeyondLoopback runs the services' commands with a client in another network namespace. That is how a container sees
// a client on the host, whose connections Docker forwards.
func TestClientsBeyondLoopback(t *testing.T) {
	if !harness.Isolated(t) {
		return
	}
	harness.Output(t, exec.Command("ip", "link", "set", "lo", "up"))
	lan := must.In(t).Get(network.New())
	host := must.In(t).Get(lan.Add("host"))
	browser := stranger.Client{Connect: func(address string) (conn net.Conn, err error) {
		err = lan.Inside(host, func() (err error) {
			conn, err = net.Dial("tcp4", address)
			return err
		})
		return conn, err
	}}

	t.Run("plain", func(t *testing.T) {
		s, p := publishedStack(t, plainFile)
		s.up()
		browser.Admitted(t, p.clientPorts()...)
		if page := browser.Page(t, "http://"+p.published("console", "4280")+"/keys?prefix=/", "127.0.0.1:4280"); !strings.Contains(page, "stranger") {
			t.Errorf("the console does not show the key:\n%s", page)
		}
	})

	t.Run("secure", func(t *testing.T) {
		s, p := publishedStack(t, plainFile, secureFile)
		anonymous := stranger.Client{Connect: browser.Connect, TLS: &tls.Config{InsecureSkipVerify: true}}
		s.run(append([]string{"up", "--detach", "etcd"}, nodes...)...)
		anonymous.Refused(t, stranger.Protected, p.clientPorts()...) // the service users has not run yet
		s.up()
		anonymous.Refused(t, stranger.NoLogin, p.clientPorts()...)
		if page := browser.Page(t, "http://"+p.published("console", "4280")+"/keys", "127.0.0.1:4280"); !strings.Contains(page, `type="password"`) {
			t.Errorf("the console asks for no login:\n%s", page)
		}

		admin := []string{"exec", "-T", "node-1", "kvorum", "--ca-file", "/certs/ca.crt", "--secret-file", "/certs/cluster.secret"}
		s.run(append(admin, "auth", "disable", "--force")...)
		anonymous.Refused(t, stranger.Protected, p.clientPorts()...)
	})
}

// publishedStack is a processStack whose services listen on all interfaces, as their commands say.
func publishedStack(t *testing.T, files ...string) (*stack, *processes) {
	s := processStack(t, files...)
	p := s.engine.(*processes)
	p.allInterfaces = true
	return s, p
}

// published returns the address at which other network namespaces reach a service's port.
func (p *processes) published(service, port string) string {
	return strings.Replace(p.address(service, port), "127.0.0.1", network.ClientsAddress, 1)
}

func (p *processes) clientPorts() (ports []stranger.Port) {
	for _, service := range append([]string{"etcd"}, nodes...) {
		if service != "etcd" {
			ports = append(ports, stranger.Port{Protocol: stranger.NATS, Address: p.published(service, "4222")})
		}
		at := p.published(service, "2379")
		ports = append(ports, stranger.Port{Protocol: stranger.Etcd, Address: at}, stranger.Port{Protocol: stranger.EtcdJSON, Address: at})
	}
	return ports
}

// Only the published ports keep other machines out of the plain stack, and the secure stack must not inherit its flag.
func TestOnlyThePlainStackAllowsAnonymous(t *testing.T) {
	var file struct {
		Services map[string]struct{ Ports []string }
	}
	must.OK(t, yaml.Unmarshal(must.In(t).Get(os.ReadFile(inRepository(plainFile))), &file))
	plain := loadProject(t, []string{"COMPOSE_FILE=" + plainFile})
	secure := loadProject(t, []string{"COMPOSE_FILE=" + plainFile + ":" + secureFile})
	for name, service := range plain.services {
		for _, port := range file.Services[name].Ports {
			if !strings.HasPrefix(port, "127.0.0.1:") {
				t.Errorf("%s publishes %s", name, port)
			}
		}
		servesClients := slices.Contains(service.Command, "/kvorum-node") || slices.Contains(service.Command, "/kvorum-etcd")
		if slices.Contains(service.Command, "--allow-anonymous") != servesClients {
			t.Errorf("%s of the plain stack has the command %q", name, service.Command)
		}
		if command := secure.services[name].Command; slices.Contains(command, "--allow-anonymous") {
			t.Errorf("%s of the secure stack has the command %q", name, command)
		}
	}
}
