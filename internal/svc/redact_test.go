package svc

import (
	"strings"
	"testing"
)

func TestURLs(t *testing.T) {
	for in, want := range map[string]string{
		"":                                     "",
		"nats://a:1, b:2,[::1]:3,wss://c/nats": "nats://a:1, b:2,[::1]:3,wss://c/nats",
		"nats://a:1,tls://user:secret@b:2":     "nats://a:1,tls://b:2",
		"user:secret@a:1,token@b:2,c":          "a:1,b:2,c",
		"nats://user:se@c/r#e?t %zz@a:1":       "nats://a:1",
		"nats://user:12,se,cret@a":             "nats://a",
		"secret://secret@a":                    "a",
		"nats//user:secret@a":                  "a",
		"nats://user:sec,ret":                  "nats://" + invalidAddress,
		"wss://a/?token=secret,nats://b":       "wss://" + invalidAddress + ",nats://b",
	} {
		if got := RedactURLs(in); got != want {
			t.Errorf("URLs(%q) = %q, want %q", in, got, want)
		}
	}
}

func FuzzPassword(f *testing.F) {
	f.Add("p@ss, w/\n#rd")
	f.Fuzz(func(t *testing.T, password string) {
		in := "nats://user:" + password + "@host:4222"
		if got := RedactText("bad " + in + "!"); got != "bad nats://host:4222!" {
			t.Errorf("Text(%q) = %q", in, got)
		}
		// With both a comma and a colon, the input can be a well-formed list of several URLs.
		list := strings.Contains(password, ",") && strings.Contains(password, ":")
		if got := RedactURLs(in); got != "nats://host:4222" && !list {
			t.Errorf("URLs(%q) = %q", in, got)
		}
	})
}
