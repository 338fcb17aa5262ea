package advisories

import (
	"strconv"
	"time"

	"github.com/atollregistry/atoll/gateway/api/packages"
)

// endOfLife says that a system's release had no free security updates left at the feed's date, or returns an empty string. The
// dates of its table can't tell, since OSV goes on revising old records.
func (f *Feed) endOfLife(e *ecosystem, system *packages.System) string {
	if e.system == "" {
		return ""
	}
	release := releaseNumbers.FindStringSubmatch(system.VersionID)
	if release == nil {
		return ""
	}
	major, _ := strconv.Atoi(release[1])
	minor, _ := strconv.Atoi(release[2]) // 0 if there is none
	last := lastSupportedMonth(system.ID, major, minor)
	if last.IsZero() || f.Date.Before(last.AddDate(0, 1, 0)) {
		return ""
	}
	return e.name + " " + release[0] + " is past its end of life, so later vulnerabilities may have no advisory"
}

// lastSupportedMonth follows the rhythm of a distribution's releases, so that it also holds for coming ones. It may be late for
// releases that ended long ago, and is zero if it is unknown.
func lastSupportedMonth(system string, major, minor int) time.Time {
	month := func(year, number int) time.Time { return time.Date(year, time.Month(number), 1, 0, 0, 0, 0, time.UTC) }
	switch {
	case system == "debian" && major == 11:
		return month(2026, 8)
	case system == "debian": // every two years, with long-term support for five
		return month(2028+2*(major-12), 6)
	case (system == "mariner" || system == "azurelinux") && major <= 2:
		return month(2025, 7)
	case system == "mageia" && major <= 8:
		return month(2023, 11)
	case system == "mageia" && major == 9:
		return month(2026, 9)
	case system == "alpine" && major == 3 && minor == 20:
		return month(2026, 3)
	case system == "ubuntu" && major%2 == 0 && minor == 4:
		return month(2000+major+5, 5)
	case system == "ubuntu":
		return month(2000+major, minor+9)
	case system == "alpine" && major == 3: // twice a year, for two years
		return month(2026, 5+6*(minor-20))
	case system == "sles" && major < 15:
		return month(2024, 10)
	case system == "sles" && major == 15 && minor >= 7:
		return month(2031, 7)
	case system == "opensuse-leap" && major == 15 && minor == 6:
		return month(2026, 4)
	case (system == "sles" || system == "opensuse-leap") && major == 15: // yearly, for a year and a half
		return month(2019+minor, 12)
	case system == "opensuse-leap" && major == 16: // yearly, for two years
		return month(2027+minor, 10)
	case system == "sles" && major == 16:
		return month(2027+minor, 11)
	case system != "rhel" && system != "almalinux" && system != "rocky":
		return time.Time{}
	case major <= 7:
		return month(2024, 6)
	default: // every three years, for ten
		return month(2029+3*(major-8), 5)
	}
}
