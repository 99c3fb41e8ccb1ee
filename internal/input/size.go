package input

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"sync"

	"github.com/dustin/go-humanize"
)

// AmbiguousSizeError is the error of a size such as "1,500 GiB", whose comma separates thousands in
// some languages and decimals in others.
type AmbiguousSizeError struct {
	Text string
	// Bytes is the size if the comma separates thousands. A caller may use it after asking.
	Bytes uint64
}

func (e *AmbiguousSizeError) Error() string {
	return fmt.Sprintf("%q is ambiguous: write %s or %s", e.Text, strings.Replace(e.Text, ",", "", 1), strings.Replace(e.Text, ",", ".", 1))
}

var (
	// grouped matches a whole number whose thousands are separated by commas or by spaces.
	grouped   = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[1-9]\d{0,2}(?:(?:,\d{3})+|(?: \d{3})+)$`) })
	sizeParts = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^([\d, ]*?)(\.\d*)? ?(?i:(bytes?|b)|([kmgtpe]i?b?))?$`)
	})
	decimalComma = regexp.MustCompile(`^\d+,\d+$`)
)

// singleSpaces trims a text, and reduces its white space to single spaces. That includes the
// thin spaces of numbers that were copied from the console's pages.
func singleSpaces(text string) string { return strings.Join(strings.Fields(text), " ") }

func ungrouped(number string) string {
	if !grouped().MatchString(number) {
		return number
	}
	return strings.NewReplacer(",", "", " ", "").Replace(number)
}

// ParseCount reads a whole number of 0 or more, such as 100000 or 100,000.
func ParseCount(text string) (int64, error) {
	n, err := strconv.ParseInt(ungrouped(singleSpaces(text)), 10, 64)
	if err != nil || n < 0 {
		return 0, fmt.Errorf("%q is not a whole number of 0 or more", text)
	}
	return n, nil
}

// ParseSize reads a number of bytes with an optional unit: kB to EB are powers of 1000, and KiB
// to EiB powers of 1024. The decimal separator is the point. A comma is accepted only where it
// must separate thousands.
func ParseSize(text string) (uint64, error) {
	text = singleSpaces(text)
	invalid := fmt.Errorf("%q is not a size such as 4096, 512MB or 1.5GiB", text)
	parts := sizeParts().FindStringSubmatch(text)
	if parts == nil {
		return 0, invalid
	}
	whole, fraction, unit := ungrouped(parts[1]), parts[2], parts[4]
	if unit == "" {
		// A number of bytes has no fraction. Also refuse 1.000, which may be meant as a thousand.
		n, err := strconv.ParseUint(whole, 10, 64)
		if err != nil || strings.Trim(fraction, ".0") != "" || fraction == ".000" {
			return 0, invalid
		}
		return n, nil
	}
	if decimalComma.MatchString(whole) && fraction == "" {
		return 0, fmt.Errorf("%q has a decimal comma: write %s", text, strings.Replace(text, ",", ".", 1))
	}
	n, err := humanize.ParseBytes(whole + fraction + unit)
	switch {
	case err != nil || strings.ContainsAny(whole, ", "): // the library would drop the commas
		return 0, invalid
	case strings.Count(text, ",") == 1 && fraction == "":
		return 0, &AmbiguousSizeError{Text: text, Bytes: n}
	}
	return n, nil
}
