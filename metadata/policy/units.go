package policy

import (
	"fmt"
	"math/big"
	"strconv"
	"strings"
	"time"
)

const (
	day = 24 * time.Hour
	// maxAge bounds the times in a policy, so that sums of them don't overflow.
	maxAge = 36500 * day
)

// ParseAge reads a number of days, like 14d, or a duration, like 12h.
func ParseAge(text string) (time.Duration, error) {
	age, err := time.ParseDuration(text)
	if count, inDays := strings.CutSuffix(text, "d"); inDays {
		var days uint64
		days, err = strconv.ParseUint(count, 10, 16)
		age = time.Duration(days) * day
	}
	if err != nil || age < 0 || age > maxAge {
		return 0, fmt.Errorf("%.40q is not a time of up to 100 years: write days, like 14d, or a duration, like 12h", text)
	}
	return age, nil
}

// FormatAge undoes ParseAge.
func FormatAge(age time.Duration) string {
	switch {
	case age == 0 || age%time.Minute != 0:
		return age.String()
	case age%day == 0:
		return fmt.Sprintf("%dd", age/day)
	case age%time.Hour == 0:
		return fmt.Sprintf("%dh", age/time.Hour)
	default:
		return strings.TrimSuffix(age.String(), "0s")
	}
}

// byteUnits has larger units before smaller ones of the same kind.
var byteUnits = []struct {
	suffix string
	bytes  uint64
}{
	{"PiB", 1 << 50}, {"TiB", 1 << 40}, {"GiB", 1 << 30}, {"MiB", 1 << 20},
	{"PB", 1e15}, {"TB", 1e12}, {"GB", 1e9}, {"MB", 1e6},
	{"KiB", 1 << 10}, {"KB", 1e3}, {"B", 1}, {"", 1},
}

// ParseBytes reads a size with an optional unit; 1KB is 1000 bytes, 1KiB is 1024. As in Kubernetes, a unit may go without its B.
func ParseBytes(text string) (int64, error) {
	spelled := strings.TrimSpace(text)
	if strings.TrimRight(spelled, "KMGTPi") != spelled {
		spelled += "B"
	}
	for _, unit := range byteUnits {
		number, ok := strings.CutSuffix(spelled, unit.suffix)
		if !ok || strings.ContainsAny(number, "/eEpPxX_") {
			continue
		}
		// Floating point would not be exact for "1.5TB".
		size, ok := new(big.Rat).SetString(strings.TrimSpace(number))
		if ok && size.Sign() >= 0 && size.Mul(size, new(big.Rat).SetUint64(unit.bytes)).IsInt() && size.Num().IsInt64() {
			return size.Num().Int64(), nil
		}
	}
	return 0, fmt.Errorf("%.40q is not a size: write one that is a whole number of bytes, like 200GiB, 1100MiB or 1.5TB", text)
}

// ExactBytes undoes ParseBytes, for sizes above 0.
func ExactBytes(n uint64) string {
	i := 0
	for n%byteUnits[i].bytes != 0 {
		i++
	}
	return fmt.Sprint(n/byteUnits[i].bytes, byteUnits[i].suffix)
}

// FormatBytes writes a size with up to three digits.
func FormatBytes(n uint64) string {
	size, unit := float64(n), 0
	units := []string{"B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"}
	for size >= 999.5 && unit < len(units)-1 {
		size /= 1024
		unit++
	}
	if size < 9.95 && unit > 0 {
		return fmt.Sprintf("%.1f %s", size, units[unit])
	}
	return fmt.Sprintf("%.0f %s", size, units[unit])
}

func parseMilliseconds(text string) (int64, error) {
	age, err := ParseAge(text)
	return age.Milliseconds(), err
}

func milliseconds(n int64) time.Duration { return time.Duration(n) * time.Millisecond }

func parseCount(text string) (int64, error) {
	n, err := strconv.ParseUint(text, 10, 31)
	if err != nil {
		return 0, fmt.Errorf("%.40q is not a count: write a whole number, like 10", text)
	}
	return int64(n), nil
}

func parsePercent(text string) (int64, error) {
	number, found := strings.CutSuffix(text, "%")
	n, err := parseCount(strings.TrimSpace(number))
	if !found || err != nil || n > 100 {
		return 0, fmt.Errorf("%.40q is not a share: write 1%% to 100%%", text)
	}
	return n, nil
}
