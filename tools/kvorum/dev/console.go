package dev

import "strings"

const (
	consoleName = "console"
	consolePort = 4280
)

// consoleChildren returns the process of the web console, or nil if it is disabled. The console always listens on loopback, even
// if the nodes accept clients from other machines.
func (l *layout) consoleChildren(program, logLevel string) []*child {
	if l.console == 0 {
		return nil
	}
	argv := []string{program, "--nats", strings.Join(l.urls(), ","), "--listen", address(l.console), "--log-level", logLevel}
	if l.secure {
		argv = append(argv, "--nats-ca-file", l.tls("").CA)
	}
	return []*child{{name: consoleName, dir: l.dir, argv: argv}}
}

// page returns the URL of the console.
func (l *layout) page() string { return "http://" + address(l.console) }

// chooseConsolePort opens the console's port. If the default port is in use and the user has not specified one, it chooses a free
// port.
func (l *layout) chooseConsolePort(opts options, listen func(int) (int, error)) (err error) {
	if l.console == 0 {
		return nil
	}
	if l.console, err = listen(opts.consolePort); err != nil && !opts.consoleGiven {
		l.console, err = listen(0)
	}
	return err
}
