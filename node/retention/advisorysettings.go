package retention

import (
	"errors"
	"time"

	"github.com/atollregistry/atoll/gateway/advisories"
	"github.com/atollregistry/atoll/metadata/seal"
)

const sourceSetting = "advisories.source"

// Shown returns what people, dumps and logs get of a setting's value.
func Shown(name, value string) string {
	if name == sourceSetting {
		return seal.ShownSource(value)
	}
	return value
}

func feedSource(source *string) field {
	const about = "URL of OSV's export, or image, from which the advisories are refreshed; empty for no refresh"
	return field{newSetting(sourceSetting, *source, *source != "", about), func(text string) error {
		if text == seal.ShownSource(*source) {
			return nil
		}
		if *source = ""; text == "" {
			return nil
		}
		parsed, err := advisories.ParseSource(text)
		*source = parsed.String()
		return err
	}}
}

func feedSchedule(ms **int64) field {
	every := age("advisories.every", ms, advisories.DefaultEvery, "time between two refreshes of the advisories")
	return field{every.Setting, func(text string) error {
		if err := every.set(text); err != nil || *ms == nil || **ms >= time.Minute.Milliseconds() {
			return err
		}
		return errors.New("the time must be at least 1m: to stop the refreshes, unset advisories.source")
	}}
}

// ecosystem is a name that list can take.
type ecosystem string

func (e ecosystem) String() string { return string(e) }

func parseEcosystem(text string) (ecosystem, error) {
	name, err := advisories.ParseEcosystem(text)
	return ecosystem(name), err
}
