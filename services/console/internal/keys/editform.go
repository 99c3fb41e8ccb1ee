package keys

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net/url"
	"strconv"
	"strings"

	"github.com/kvorum/kvorum/internal/input"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/services/console/internal/display"
	"github.com/kvorum/kvorum/services/console/internal/page"
)

// take bases the edit on a version of the key: it copies that version's mod revision, lease and time to live.
func (e *edit) take(kv client.KeyValue) {
	e.Revision, e.Lease, e.TTL = kv.ModRevision, kv.Lease, ""
	if kv.TTL != 0 {
		e.TTL = kv.TTL.String()
	}
}

func (e *edit) setValue(value []byte) {
	e.Value, e.Hex, e.CRLF = value, !display.IsText(value), strings.Contains(string(value), "\r\n")
	e.Field = string(value)
	if e.Hex {
		e.Field = hexField(value)
	}
	e.JSON = display.Show(e.Key, value).Form == display.FormJSON
}

func hexField(value []byte) string {
	var b strings.Builder
	for i := 0; i < len(value); i += 16 {
		fmt.Fprintf(&b, "% x\n", value[i:min(i+16, len(value))])
	}
	return b.String()
}

// read fills the edit from a submitted form. It returns a message if the input is invalid, and otherwise "".
func (e *edit) read(form url.Values) (wrong string) {
	var err error
	e.Name = form.Get("name")
	if e.New {
		e.Key = e.Prefix + e.Name
	}
	e.Field, e.Hex, e.CRLF, e.TTL = strings.ReplaceAll(form.Get("value"), "\r\n", "\n"), form.Get("hex") != "", form.Get("crlf") != "", strings.TrimSpace(form.Get("ttl"))
	e.Reviewed, e.ID, e.Note = form.Get("reviewed"), form.Get("id"), form.Get("note")
	if e.Revision, err = strconv.ParseInt(form.Get("revision"), 10, 64); err != nil {
		return "The form is missing the key's revision: reload the page."
	}
	lease, err := strconv.ParseUint("0"+form.Get("lease"), 16, 64)
	e.Lease = int64(lease)
	if err != nil {
		return "The form is missing the key's lease: reload the page."
	}
	if e.Key == "" {
		return "Name: the key needs a name."
	}
	if len(e.Key) > api.MaxKeyBytes {
		return fmt.Sprintf("Name: the key has %d bytes, more than %d.", len(e.Key), api.MaxKeyBytes)
	}
	if err := api.CheckNote(e.Note); err != nil {
		return "Note: " + page.Cause(err) + "."
	}
	if e.TTL != "" {
		if ttl, err := input.ParseDuration(e.TTL); err != nil || !page.IsTTL(ttl) {
			return "Time to live: " + page.TTLAdvice + "."
		}
	}
	switch {
	case e.Hex:
		if e.Value, err = hex.DecodeString(strings.Join(strings.Fields(e.Field), "")); err != nil {
			return "Value: enter two hex digits for each byte, such as 0a ff."
		}
	case e.CRLF:
		e.Value = []byte(strings.ReplaceAll(e.Field, "\n", "\r\n"))
	default:
		e.Value = []byte(e.Field)
	}
	e.JSON = !e.Hex && display.Show(e.Key, e.Value).Form == display.FormJSON
	return ""
}

// sum returns a hash of everything that saving would write, and of the revision on which it is based.
func (e *edit) sum() string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %d %x %s %q", e.Key, e.Revision, e.Lease, e.TTL, e.Value))
	return hex.EncodeToString(sum[:16])
}
