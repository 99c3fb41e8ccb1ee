package admincmd

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/conf"
	"github.com/nats-io/nkeys"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

func valid() hubConfig {
	return hubConfig{Leafs: []string{"n1:7422"}, LinkAccount: "KVORUM", Accounts: []string{"APP"}, LinkTimeout: advisedLinkTimeout, LinkTimeoutGiven: true, KeepJetStream: true}
}

// A hub refuses to start with the whole key.
func TestPostQuantumAccountIsNamedByItsID(t *testing.T) {
	key, c := must.In(t).Get(nkeys.CreatePairWithAlg(nkeys.PrefixByteAccount, nkeys.AlgMLDSA44)), valid()
	c.LinkKey = must.In(t).Get(key.ID())
	must.OK(t, c.check())
	c.LinkKey = must.In(t).Get(key.PublicKey())
	must.Equal(t, c.check() != nil, true)
}

func TestInvalidConfig(t *testing.T) {
	for want, change := range map[string]func(*hubConfig){
		"letters, digits":     func(c *hubConfig) { c.Accounts = []string{"a'; rm"} },
		"link's own account":  func(c *hubConfig) { c.Accounts = []string{"KVORUM"} },
		"without accounts":    func(c *hubConfig) { c.LinkAccount = "" },
		"twice":               func(c *hubConfig) { c.Accounts = []string{"A", "B", "A"} },
		"--subject-prefix:":   func(c *hubConfig) { c.Prefix = "a.>" },
		"applies to imports":  func(c *hubConfig) { c.Prefix, c.Accounts = "a", nil },
		"--link-account-key":  func(c *hubConfig) { c.LinkKey = "KVORUM" },
		"--max-payload-bytes": func(c *hubConfig) { c.MaxPayload = 1000 },
		"choose --keep":       func(c *hubConfig) { c.KeepJetStream = false },
		"exclude each other":  func(c *hubConfig) { c.DisableJetStream = true },
		"such as 2.12.1":      func(c *hubConfig) { c.HubVersion = "2" },
		"2.10 or newer":       func(c *hubConfig) { c.HubVersion = "2.9.25" },
		"--link-timeout":      func(c *hubConfig) { c.LinkTimeout = time.Millisecond },
		"applies only to":     func(c *hubConfig) { c.Inboxes = []string{"a"} },
		"separating dots":     func(c *hubConfig) { c.Domain, c.Inboxes = "d", []string{"a.>"} },
		"are reserved":        func(c *hubConfig) { c.Domain, c.Inboxes = "d", []string{"kvwatch.a"} },
		"used together":       func(c *hubConfig) { c.Cert = "a.crt" },
		"control character":   func(c *hubConfig) { c.CA = "a\nb" },
		"address 2: want the": func(c *hubConfig) { c.Leafs = []string{"n1:7422", "nats://u:hunter2@n2"} },
		"special characters":  func(c *hubConfig) { c.Leafs = []string{"nats://u:hunter2/x@n1:7422"} },
		"only for listening":  func(c *hubConfig) { c.Leafs = []string{"0.0.0.0:7422"} },
	} {
		c := valid()
		change(&c)
		if _, err := c.Text(); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("got %v, want an error with %q and no password", err, want)
		}
	}
}

func TestHubWithoutAccounts(t *testing.T) {
	c := valid()
	c.LinkAccount, c.Accounts = "", nil
	if text, err := c.Text(); err != nil || strings.Contains(text, "account") {
		t.Errorf("%v\n%s", err, text)
	}
}

// Every other setting at the top level would apply to all clients of the hub.
func TestNoServerWideSettingByDefault(t *testing.T) {
	key := must.In(t).Get(must.In(t).Get(nkeys.CreateAccount()).PublicKey())
	for name, change := range map[string]func(*hubConfig){
		"accounts":    func(*hubConfig) {},
		"no accounts": func(c *hubConfig) { c.LinkAccount, c.Accounts = "", nil },
		"operator":    func(c *hubConfig) { c.LinkKey = key },
		"old hub":     func(c *hubConfig) { c.HubVersion = "2.10" },
	} {
		t.Run(name, func(t *testing.T) {
			c := valid()
			change(&c)
			parsed := must.In(t).Get(conf.Parse(must.In(t).Get(c.Text())))
			delete(parsed, "accounts")
			must.DeepEqual(t, slices.Collect(maps.Keys(parsed)), []string{"leafnodes"})
		})
	}
}

func TestInboxesAreExportedOnce(t *testing.T) {
	c := hubConfig{Inboxes: []string{"a.b", "_INBOX.c", "a", "ab", "a", "_INBOX"}}
	var subjects []string
	for _, e := range c.inboxExports() {
		subjects = append(subjects, e.subject)
	}
	must.DeepEqual(t, subjects, []string{"_INBOX.>", "a.>", "ab.>"})
}

func TestPingsOfLeafLinks(t *testing.T) {
	for _, c := range []struct {
		version  string
		timeout  time.Duration
		interval any
	}{
		{"", advisedLinkTimeout, "500ms"}, {"v2.15.3", time.Minute, "10000ms"}, {"3.0", advisedLinkTimeout, "500ms"},
		{"", 0, nil}, {"2.15.2", advisedLinkTimeout, nil}, {"2.15", advisedLinkTimeout, nil},
	} {
		config := valid()
		config.HubVersion, config.LinkTimeout = c.version, c.timeout
		parsed := must.In(t).Get(conf.Parse(must.In(t).Get(config.Text())))
		if got := parsed["leafnodes"].(map[string]any)["ping_interval"]; got != c.interval {
			t.Errorf("%+v: ping_interval is %v", c, got)
		}
		must.Equal(t, strings.Contains(config.Notice(), "6 minutes"), c.interval == nil)
	}
}

func TestJetStreamIsDisabledUnlessKept(t *testing.T) {
	key := must.In(t).Get(must.In(t).Get(nkeys.CreateAccount()).PublicKey())
	for _, c := range []struct {
		link, key string
		accounts  []string
		setting   string
		times     int
	}{
		{"KVORUM", "", []string{"A", "B"}, "    jetstream: disabled", 3},
		{"KVORUM", "", nil, "    jetstream: disabled", 1},
		{"", "", nil, "\njetstream: disabled", 1},
		{"KVORUM", key, []string{"A"}, "--js-disable", 2},
		{"KVORUM", key, nil, "--js-disable", 1},
	} {
		config := valid()
		config.LinkAccount, config.LinkKey, config.Accounts = c.link, c.key, c.accounts
		config.KeepJetStream, config.DisableJetStream = false, true
		if text := must.In(t).Get(config.Text()); strings.Count(text, c.setting) != c.times {
			t.Errorf("want %q %d times in\n%s", c.setting, c.times, text)
		}
		config.KeepJetStream, config.DisableJetStream = true, false
		if text := must.In(t).Get(config.Text()); strings.Contains(text, "disable") || strings.Contains(config.Notice(), "JetStream") {
			t.Errorf("JetStream is not kept in\n%s", text)
		}
	}
}

// Whatever is accepted, NATS reads back the same values.
func FuzzText(f *testing.F) {
	f.Add("n1:7422", "a.b", "/etc/ca.crt")
	f.Add("tls://u:p%22$x@[::1]:7422", "a.", `C:\"$HOME # é`)
	f.Fuzz(func(t *testing.T, address, prefix, ca string) {
		c := valid()
		c.Leafs, c.Prefix, c.CA = []string{address}, prefix, ca
		text, err := c.Text()
		if err != nil {
			return
		}
		parsed, err := conf.Parse(text)
		if err != nil {
			t.Fatalf("%v in\n%s", err, text)
		}
		remote := parsed["leafnodes"].(map[string]any)["remotes"].([]any)[0].(map[string]any)
		tls, _ := remote["tls"].(map[string]any)
		if url, _ := leafURL(address); remote["urls"].([]any)[0] != url || ca != "" && tls["ca_file"] != ca {
			t.Errorf("NATS reads %v from\n%s", remote, text)
		}
	})
}

// Without --all, nsc pushes only its current account, but the commands change several.
func TestOperatorModePushesAllAccounts(t *testing.T) {
	key, err := nkeys.CreateAccount()
	must.OK(t, err)
	c := valid()
	c.LinkKey, _ = key.PublicKey()
	if text, err := c.Text(); err != nil || !strings.Contains(text, "nsc push --all") {
		t.Errorf("%v\n%s", err, text)
	}
}
