package input

import (
	"encoding/binary"
	"strings"
	"testing"
	"unicode/utf16"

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
		content, want, err string
	}{
		"no newline":         {text, text, ""},
		"CRLF":               {text + "\r\n\r\n", text, ""},
		"mark":               {"\ufeff" + text + "\r\n", text, ""},
		"UTF-16LE":           {wide(little, "\ufeff"+text+"\r\n"), text, ""},
		"UTF-16BE":           {wide(big, "\ufeff"+text+"\n"), text, ""},
		"UTF-16, no mark":    {wide(little, "ab"), "", "U+0000, a sign of another encoding: save the file as UTF-8"},
		"only a mark":        {"\ufeff\r\n", "", "one line"},
		"empty":              {"", "", "one line"},
		"two lines":          {"a\nb\n", "", "one line"},
		"Latin-1":            {"p\xe4ss", "", "save the file as UTF-8"},
		"UTF-32":             {"\xff\xfe\x00\x00a\x00\x00\x00", "", "U+0000"},
		"truncated UTF-16":   {"\xff\xfea\x00b", "", "U+FFFD"},
		"unpaired surrogate": {"\xff\xfe\x00\xd8a\x00", "", "U+FFFD"},
		"converted before":   {"p\ufffdss", "", "U+FFFD"},
		"too large":          {strings.Repeat("a", FileBytesMax+1), "", "is larger than"},
	} {
		path := must.TempFile(t, "file", []byte(c.content))
		got, err := ReadPasswordFile(path)
		if got != c.want || (err == nil) != (c.err == "") || err != nil && !strings.Contains(err.Error(), c.err) {
			t.Errorf("%s: %q, %v; want %q, %q", name, got, err, c.want, c.err)
		}
	}
}

func FuzzDecode(f *testing.F) {
	f.Add("pä🔑\r\n")
	f.Add("\xff\xfe\x00")
	f.Fuzz(func(t *testing.T, text string) {
		if got, err := DecodeText([]byte(text)); err == nil && (strings.Contains(string(got), "\x00") || strings.Contains(string(got), "\ufffd")) {
			t.Errorf("%q is accepted as %q", text, got)
		}
		if strings.ContainsAny(text, "\x00\ufffd") { // also matches invalid UTF-8
			return
		}
		marked := "\ufeff" + text
		for _, raw := range []string{marked, wide(binary.LittleEndian, marked), wide(binary.BigEndian, marked)} {
			if got, err := DecodeText([]byte(raw)); err != nil || string(got) != text {
				t.Errorf("%q: %q, %v; want %q", raw, got, err, text)
			}
		}
	})
}
