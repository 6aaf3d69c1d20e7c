package settings

import (
	"errors"
	"log/slog"
	"math"
	"math/big"
	"strconv"
	"strings"
	"time"

	"blindpost/internal/util/textfile"
)

func readSwitch(s string) (on, ok bool) {
	switch strings.ToLower(s) {
	case "true", "t", "1", "yes", "y", "on", "enabled":
		return true, true
	case "false", "f", "0", "no", "n", "off", "disabled":
		return false, true
	}
	return false, false
}

func readLevel(s string) (l slog.Level, ok bool) {
	if strings.EqualFold(s, "warning") {
		return slog.LevelWarn, true
	}
	ok = !strings.ContainsAny(s, "+-") && l.UnmarshalText([]byte(s)) == nil
	return l, ok
}

// groupedCount allows only underscores between groups of digits, because a comma, dot or space
// means different things in different countries.
var groupedCount = matches(`\d{1,3}(?:_\d{3})+`)

func readCount(s string) (int64, bool) {
	if strings.Contains(s, "_") && groupedCount(s) {
		s = strings.ReplaceAll(s, "_", "")
	}
	n, err := strconv.ParseInt(s, 10, 64)
	return n, err == nil && n >= 0
}

// sizeUnits are powers of two. KB, MB and G are missing because some programs mean a power
// of ten by them and others a power of two.
var sizeUnits = map[string]int{"": 0, "b": 0, "bytes": 0, "ki": 10, "kib": 10, "mi": 20, "mib": 20, "gi": 30, "gib": 30, "ti": 40, "tib": 40}

// shortDecimal allows at most two decimals, because three could be a group of thousands.
var shortDecimal = matches(`\d{1,9}\.\d{1,2}`)

// readSize reads a number of bytes: 65536, 64KiB, 4 Mi, 1.5GiB.
func readSize(s string) (int64, bool) {
	s = strings.ToLower(s)
	digits := strings.TrimRight(s, "abcdefghijklmnopqrstuvwxyz")
	bits, known := sizeUnits[s[len(digits):]]
	digits = strings.TrimSpace(digits)
	if strings.Contains(digits, ".") && shortDecimal(digits) {
		r, _ := new(big.Rat).SetString(digits)
		r.Mul(r, big.NewRat(1<<bits, 1))
		return r.Num().Int64(), known && r.IsInt() && r.Num().IsInt64()
	}
	n, ok := readCount(digits)
	return n << bits, known && ok && n<<bits>>bits == n
}

// timeUnits maps the spellings of a unit to that of parseDuration.
var timeUnits = map[string]string{
	"ns": "ns", "us": "us", "µs": "us", "μs": "us", "ms": "ms", "msec": "ms", "millisecond": "ms", "milliseconds": "ms",
	"s": "s", "sec": "s", "secs": "s", "second": "s", "seconds": "s",
	"m": "m", "min": "m", "mins": "m", "minute": "m", "minutes": "m",
	"h": "h", "hr": "h", "hrs": "h", "hour": "h", "hours": "h",
	"d": "d", "day": "d", "days": "d", "w": "w", "week": "w", "weeks": "w",
}

// ParseDuration reads a time as the settings do, such as 90s, 1h30m or 7d. The error says what it must be.
func ParseDuration(text string) (time.Duration, error) {
	d, ok := readDuration(textfile.Unquote(text))
	if !ok {
		return 0, errors.New("it must be " + duration.want)
	}
	return d, nil
}

// readDuration reads numbers with units, from the longest unit to the shortest: 90s, 1h30m,
// 1 h, 7 days, 2w.
func readDuration(s string) (time.Duration, bool) {
	if d, ok := parseDuration(s); ok {
		return d, true
	}
	const digits = "0123456789."
	var compact strings.Builder
	for s != "" {
		rest := strings.TrimLeft(s, digits)
		number := s[:len(s)-len(rest)]
		end := strings.IndexAny(rest, digits)
		if end < 0 {
			end = len(rest)
		}
		word := strings.TrimSpace(rest[:end])
		unit := timeUnits[strings.ToLower(word)]
		if number == "" || unit == "" || word == "M" { // some programs read M as months
			return 0, false
		}
		if weeks, err := strconv.ParseUint(number, 10, 16); unit == "w" && err == nil {
			number = strconv.FormatUint(7*weeks, 10)
			unit = "d"
		}
		compact.WriteString(number + unit)
		s = rest[end:]
	}
	return parseDuration(compact.String())
}

// parseDuration is time.ParseDuration with an optional leading number of 24-hour days.
func parseDuration(s string) (time.Duration, bool) {
	days, rest, found := strings.Cut(s, "d")
	if !found {
		days = "0"
		rest = s
	}
	const most = uint64(math.MaxInt64 / (24 * time.Hour))
	n, err := strconv.ParseUint(days, 10, 32)
	if err != nil || n > most {
		return 0, false
	}
	d := time.Duration(n) * 24 * time.Hour
	if found && rest == "" {
		return d, true
	}
	more, err := time.ParseDuration(rest)
	return d + more, err == nil && more >= 0 && d <= math.MaxInt64-more
}
