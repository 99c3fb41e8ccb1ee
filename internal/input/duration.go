package input

import (
	"fmt"
	"math"
	"math/big"
	"regexp"
	"strings"
	"sync"
	"time"
)

const day = 24 * time.Hour

// durationTerm matches a number with its unit at the start of a text, and the separator before the next number.
var durationTerm = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^(?:(\d{1,30}\.?\d{0,30}|\.\d{1,30}) ?|an? )([a-zµμ]+)(?: and |, | )?`)
})

// durationUnits has the names of each unit. Months and years are missing, because their length varies.
var durationUnits = map[string]time.Duration{
	"ns": time.Nanosecond, "us": time.Microsecond, "µs": time.Microsecond, "μs": time.Microsecond, "ms": time.Millisecond,
	"s": time.Second, "sec": time.Second, "secs": time.Second, "second": time.Second, "seconds": time.Second,
	"m": time.Minute, "min": time.Minute, "mins": time.Minute, "minute": time.Minute, "minutes": time.Minute,
	"h": time.Hour, "hr": time.Hour, "hrs": time.Hour, "hour": time.Hour, "hours": time.Hour,
	"d": day, "day": day, "days": day,
	"w": 7 * day, "week": 7 * day, "weeks": 7 * day,
}

// ParseDuration reads a sum of numbers with units, such as 1w2d12h, 1.5h, "2 hours" or
// "1h 05m". A day has 24 hours. There are no signs. Units are in lower case, because 1M may be
// meant as a month.
func ParseDuration(text string) (time.Duration, error) {
	bad := fmt.Errorf("%q is not a duration such as 90m, 12h, 30d or 2w", text)
	rest := strings.Join(strings.Fields(text), " ")
	if rest == "0" {
		return 0, nil
	}
	var sum time.Duration
	for {
		term := durationTerm().FindStringSubmatch(rest)
		if term == nil {
			return 0, bad
		}
		d, ok := multiple(term[1], durationUnits[term[2]])
		if !ok || d > math.MaxInt64-sum {
			return 0, bad
		}
		sum, rest = sum+d, rest[len(term[0]):]
		if rest == "" {
			return sum, nil
		}
	}
}

// multiple multiplies a unit by a decimal number, or by 1 if that is missing, as in "an hour".
// It fails if the unit is unknown or the product overflows.
func multiple(number string, unit time.Duration) (time.Duration, bool) {
	if number == "" {
		return unit, unit != 0
	}
	n, ok := new(big.Rat).SetString(number)
	if !ok || unit == 0 {
		return 0, false
	}
	nanos := new(big.Int).Mul(n.Num(), big.NewInt(int64(unit)))
	nanos.Quo(nanos, n.Denom())
	return time.Duration(nanos.Int64()), nanos.IsInt64()
}

// FormatDuration is the inverse of ParseDuration. It uses the unit d if the duration is a whole number of days.
func FormatDuration(d time.Duration) string {
	if d > 0 && d%day == 0 {
		return fmt.Sprintf("%dd", d/day)
	}
	return d.String()
}
