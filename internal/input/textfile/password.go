package textfile

import (
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"
)

// Password is the content of a password file.
type Password struct {
	// Text is the line as an editor shows it, including spaces at its ends.
	Text string
	// Legacy is the password that earlier releases read from the same file, including its byte-order mark or NUL bytes. Legacy is
	// empty if that password equals Text, or if those releases refused the file.
	Legacy string
}

// ReadPassword reads a file with one line.
func ReadPassword(path string) (Password, error) {
	raw, err := ReadRaw(path)
	if err != nil {
		return Password{}, err
	}
	p, err := parsePassword(raw)
	if err != nil {
		return p, fmt.Errorf("%s: %w", path, err)
	}
	return p, nil
}

// parsePassword sets Legacy even if it fails.
func parsePassword(raw []byte) (p Password, err error) {
	text, err := Decode(raw)
	if err == nil {
		p.Text, err = passwordLine(text)
	}
	if legacy, refused := passwordLine(raw); refused == nil && legacy != p.Text {
		p.Legacy = legacy
	}
	return p, err
}

func passwordLine(text []byte) (string, error) {
	line := strings.TrimRight(string(text), "\r\n")
	switch {
	case line == "" || strings.ContainsAny(line, "\r\n"):
		return "", errors.New("want one line with the password")
	case !utf8.ValidString(line):
		return "", errors.New("the password is not valid UTF-8: save the file as UTF-8")
	}
	return line, nil
}
