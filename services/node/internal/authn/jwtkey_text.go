package authn

import (
	"encoding/base64"
	"encoding/hex"
	"strings"
)

var (
	// Without NUL bytes, ASCII text in UTF-16 or UTF-32 is plain ASCII in either byte order.
	narrow   = strings.NewReplacer("\x00", "", "\xff\xfe", "", "\xfe\xff", "", "\ufeff", "")
	unescape = strings.NewReplacer(`\n`, "\n", `\r`, "\n", `\t`, " ", `\"`, `"`)
)

// plainText turns UTF-16 or UTF-32 into plain ASCII, and removes byte order marks and the backslash escapes of shells and JSON.
func plainText(data []byte) string { return unescape.Replace(narrow.Replace(string(data))) }

// base64Digits keeps the digits of standard and URL-safe base64, in the standard alphabet.
func base64Digits(text string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case r == '-':
			return '+'
		case r == '_':
			return '/'
		case 'A' <= r && r <= 'Z', 'a' <= r && r <= 'z', '0' <= r && r <= '9', r == '+', r == '/':
			return r
		}
		return -1
	}, text)
}

// hexDigits keeps hexadecimal digits, without 0x prefixes.
func hexDigits(text string) string {
	return strings.Map(func(r rune) rune {
		if strings.ContainsRune("0123456789abcdefABCDEF", r) {
			return r
		}
		return -1
	}, strings.ReplaceAll(text, "0x", ""))
}

func fromBase64(digits string) []byte {
	data, _ := base64.RawStdEncoding.DecodeString(digits) // fails only for a surplus last digit
	return data
}

func fromHex(digits string) []byte {
	data, _ := hex.DecodeString(digits) // fails only for a surplus last digit
	return data
}
