package input

import (
	"fmt"
	"strings"
	"unicode/utf8"
)

// ReadPasswordFile reads a file with one line. It returns the line as an editor shows it, including spaces at its ends.
func ReadPasswordFile(path string) (string, error) {
	text, err := ReadTextFile(path)
	if err != nil {
		return "", err
	}
	line := strings.TrimRight(string(text), "\r\n")
	switch {
	case line == "" || strings.ContainsAny(line, "\r\n"):
		return "", fmt.Errorf("%s: want one line with the password", path)
	case !utf8.ValidString(line):
		return "", fmt.Errorf("%s: the password is not valid UTF-8: save the file as UTF-8", path)
	}
	return line, nil
}
