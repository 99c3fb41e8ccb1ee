package input

import (
	"fmt"
	"strings"
	"testing"
)

func TestParseSize(t *testing.T) {
	for text, want := range map[string]uint64{
		"0": 0, "010": 10, "1024.0": 1024, "18446744073709551615": 1<<64 - 1, "12 bytes": 12, "1,024": 1024, "1,048,576 B": 1 << 20,
		"1.5GiB": 3 << 29, " 1.5\u2009gib ": 3 << 29, ".5Ki": 512, "8  gb": 8e9, "1EiB": 1 << 60,
		"1 500 MB": 15e8, "1,500.5 kB": 1500500, "1,000,000k": 1e9,
	} {
		if got, err := ParseSize(text); err != nil || got != want {
			t.Errorf("%q: got %d, %v; want %d", text, got, err, want)
		}
	}
	for want, texts := range map[string][]string{
		"write 1.5 GiB":            {"1,5 GiB"},
		"write 0.500GB":            {"0,500GB"},
		"write 1500 MB or 1.500 M": {"1,500 MB"},
		"is not a size":            {"", "GiB", ".GiB", "1.5", "1,5", "1.000", "1.000,5 MB", "1,00,0 MB", "1 5 GiB", "-1GB", "99999999PiB", "1 Gbit"},
	} {
		for _, text := range texts {
			if got, err := ParseSize(text); !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("%q: got %d, %v; want %q", text, got, err, want)
			}
		}
	}
}

func TestParseCount(t *testing.T) {
	const refused = -1
	for text, want := range map[string]int64{"7": 7, "+7": 7, "100,000": 1e5, "1\u2009000": 1000, "1,5": refused, "1.000": refused, "-1": refused, "": refused} {
		if got, err := ParseCount(text); (err != nil) != (want == refused) || err == nil && got != want {
			t.Errorf("%q: got %d, %v", text, got, err)
		}
	}
}

func TestWarnings(t *testing.T) {
	for key, want := range map[string]string{
		"/shop/*": `the prefix "/shop/"`, "/shop/>": `the prefix "/shop/"`, "/a/*/b": `the prefix "/a/"`,
		"billing.*.x": `the prefix "/billing/"`, ">": `the prefix ""`,
		"billing.>": `the prefix "/billing/"`, "kvwatch.a.b.*": `the prefix "/a/b/"`, "/logs/app.*": `the prefix "/logs/app."`,
		"db.primary": `subject is "/db/primary"`, "kv.put.hosts.a%2Eb": `subject is "/hosts/a.b"`, "/hosts/example.com": "", "flags.": "",
		"dave ": "ends with", "\u00a0dave": "begins with", "da\u200bve": `"da\u200bve" has an invisible`,
		"": "", "/shop/": "", "Dave Müller": "", "/a>b": "", "\x00\xff": "",
	} {
		if got := SelectionWarning(key); !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("%q: got %q, want %q", key, got, want)
		}
	}
}

// A comma that is accepted separates thousands, so it can be left out.
func FuzzParseSize(f *testing.F) {
	for _, seed := range []string{"1,5 GiB", "1,024", "1,000.5kB"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		n, err := ParseSize(text)
		if err != nil {
			return
		}
		for _, group := range strings.Split(text, ",")[1:] {
			if digits := len(group) - len(strings.TrimLeft(group, "0123456789")); digits != 3 {
				t.Errorf("%q was accepted as %d", text, n)
			}
		}
		if plain, err := ParseSize(strings.ReplaceAll(text, ",", "")); err != nil || plain != n {
			t.Errorf("%q is %d, but %d, %v without commas", text, n, plain, err)
		}
	})
}
