package settings

import (
	"fmt"
	"time"
)

// RetentionConfig has values that count until the cluster's settings of the same names are set.
type RetentionConfig struct {
	// History is how long overwritten and deleted images can be restored; 0 keeps none.
	History time.Duration `koanf:"history"`
	// Trail is how long changes stay on the cluster's trail.
	Trail time.Duration `koanf:"trail"`
	// Notice is how long something is on show before a rule deletes it.
	Notice time.Duration `koanf:"notice"`
}

func (c RetentionConfig) validate() (faults []error) {
	check := func(key string, age time.Duration) {
		if age < 0 {
			faults = append(faults, fmt.Errorf("%s: %s is negative", key, age))
		}
	}
	check("retention.history", c.History)
	check("retention.trail", c.Trail)
	check("retention.notice", c.Notice)
	return faults
}
