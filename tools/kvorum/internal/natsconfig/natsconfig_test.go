package natsconfig

import (
	"strings"
	"testing"

	"github.com/nats-io/nats-server/v2/conf"
	"github.com/nats-io/nkeys"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

func valid() Config {
	return Config{Leafs: []string{"n1:7422"}, LinkAccount: "KVORUM", Accounts: []string{"APP"}, MaxPayload: 1 << 20}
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
	for want, change := range map[string]func(*Config){
		"letters, digits":     func(c *Config) { c.Accounts = []string{"a'; rm"} },
		"link's own account":  func(c *Config) { c.Accounts = []string{"KVORUM"} },
		"without accounts":    func(c *Config) { c.LinkAccount = "" },
		"twice":               func(c *Config) { c.Accounts = []string{"A", "B", "A"} },
		"--subject-prefix:":   func(c *Config) { c.Prefix = "a.>" },
		"applies to imports":  func(c *Config) { c.Prefix, c.Accounts = "a", nil },
		"--link-account-key":  func(c *Config) { c.LinkKey = "KVORUM" },
		"--max-payload-bytes": func(c *Config) { c.MaxPayload = 1000 },
		"used together":       func(c *Config) { c.Cert = "a.crt" },
		"control character":   func(c *Config) { c.CA = "a\nb" },
		"address 2: want the": func(c *Config) { c.Leafs = []string{"n1:7422", "nats://u:hunter2@n2"} },
		"special characters":  func(c *Config) { c.Leafs = []string{"nats://u:hunter2/x@n1:7422"} },
		"only for listening":  func(c *Config) { c.Leafs = []string{"0.0.0.0:7422"} },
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
		if text := must.In(t).Get(config.Text()); strings.Count(text, c.setting) != c.times || !strings.Contains(text, "--keep-jetstream") {
			t.Errorf("want %q %d times, and the flag, in\n%s", c.setting, c.times, text)
		}
		config.KeepJetStream = true
		if text := must.In(t).Get(config.Text()); strings.Contains(text, "disable") || config.Notice() != nil {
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
