package textfile

import (
	"encoding/binary"
	"strings"
	"testing"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

func wide(order binary.AppendByteOrder, text string) string {
	var raw []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		raw = order.AppendUint16(raw, unit)
	}
	return string(raw)
}

func TestReadPassword(t *testing.T) {
	const text = " pä$s:w🔑rd# "
	little, big := binary.LittleEndian, binary.BigEndian
	for name, c := range map[string]struct {
		content string
		want    Password
		err     string
	}{
		"no newline":         {text, Password{Text: text}, ""},
		"CRLF":               {text + "\r\n\r\n", Password{Text: text}, ""},
		"mark":               {"\ufeff" + text + "\r\n", Password{text, "\ufeff" + text}, ""},
		"UTF-16LE":           {wide(little, "\ufeff"+text+"\r\n"), Password{Text: text}, ""},
		"UTF-16BE":           {wide(big, "\ufeff"+text+"\n"), Password{Text: text}, ""},
		"UTF-16, no mark":    {wide(little, "ab"), Password{"ab", "a\x00b\x00"}, ""},
		"only a mark":        {"\ufeff\r\n", Password{Legacy: "\ufeff"}, "one line"},
		"empty":              {"", Password{}, "one line"},
		"two lines":          {"a\nb\n", Password{}, "one line"},
		"Latin-1":            {"p\xe4ss", Password{}, "save the file as UTF-8"},
		"UTF-32":             {"\xff\xfe\x00\x00a\x00\x00\x00", Password{}, "UTF-32"},
		"truncated UTF-16":   {"\xff\xfea\x00b", Password{}, "UTF-16"},
		"unpaired surrogate": {"\xff\xfe\x00\xd8a\x00", Password{}, "UTF-16"},
		"too large":          {strings.Repeat("a", MaxBytes+1), Password{}, "is larger than"},
	} {
		path := must.TempFile(t, "file", []byte(c.content))
		got, err := ReadPassword(path)
		if got != c.want || (err == nil) != (c.err == "") || err != nil && !strings.Contains(err.Error(), c.err) {
			t.Errorf("%s: %q, %v; want %q, %q", name, got, err, c.want, c.err)
		}
	}
}

func FuzzDecode(f *testing.F) {
	f.Add("pä🔑\r\n")
	f.Add("\xff\xfe\x00")
	f.Fuzz(func(t *testing.T, text string) {
		if p, err := parsePassword([]byte(text)); err == nil && (p.Text == "" || !utf8.ValidString(p.Text)) {
			t.Errorf("%q is the password %q", text, p.Text)
		}
		if !utf8.ValidString(text) || strings.HasPrefix(text, "\x00") { // the latter looks like UTF-32
			return
		}
		marked := "\ufeff" + text
		for _, raw := range []string{marked, wide(binary.LittleEndian, marked), wide(binary.BigEndian, marked)} {
			if got, err := Decode([]byte(raw)); err != nil || string(got) != text {
				t.Errorf("%q: %q, %v; want %q", raw, got, err, text)
			}
		}
	})
}
