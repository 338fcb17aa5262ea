package upstreams

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/gateway/api/internal/merge"
	"github.com/atollregistry/atoll/gateway/upstream/sighting"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// AgeSettings hold back the young images of an upstream or a mirror. What is left out stays.
type AgeSettings struct {
	MinAge       string   `json:"min_age,omitempty" doc:"How long ago the cluster must first have seen an image there, like 3d. By default 0."`
	MinAgeMode   string   `json:"min_age_mode,omitempty" doc:"enforce, the default, or report, which only lists what would be held back."`
	MinAgeExempt []string `json:"min_age_exempt,omitempty" doc:"Names there that have no minimum age, or patterns like library/*. The value none empties the list."`
}

// AgeOf returns the settings of a record, which may be nil.
func AgeOf(record *proto.MinAge) AgeSettings {
	settings := AgeSettings{MinAgeExempt: record.GetExempt()}
	if record.GetMs() > 0 {
		settings.MinAge = policy.FormatAge(time.Duration(record.GetMs()) * time.Millisecond)
	}
	if record.GetReport() {
		settings.MinAgeMode = "report"
	}
	return settings
}

// MergeAge sets what is given in a record. One without any setting is nil.
func (s AgeSettings) MergeAge(record **proto.MinAge) error {
	next := &proto.MinAge{Ms: (*record).GetMs(), Exempt: merge.List(s.MinAgeExempt, (*record).GetExempt())}
	if slices.Equal(next.GetExempt(), []string{"none"}) {
		next.Exempt = nil
	}
	err := errors.Join(merge.Age("min-age", s.MinAge, &next.Ms), sighting.Check(next))
	switch cmp.Or(s.MinAgeMode, AgeOf(*record).MinAgeMode) {
	case "", "enforce":
	case "report":
		next.Report = true
	default:
		err = errors.Join(err, fmt.Errorf("min-age-mode: %.40q is no mode: give enforce or report", s.MinAgeMode))
	}
	if *record = next; pb.Size(next) == 0 {
		*record = nil
	}
	return err
}

// AgeRule says for people what the settings do; empty for nothing.
func (s AgeSettings) AgeRule() string {
	rule := "holds back images younger than " + s.MinAge
	switch {
	case s.MinAge == "" && (s.MinAgeMode != "" || len(s.MinAgeExempt) > 0):
		return "has no minimum age"
	case s.MinAge == "":
		return ""
	case s.MinAgeMode != "":
		rule = "only reports images younger than " + s.MinAge
	}
	if len(s.MinAgeExempt) > 0 {
		rule += " outside " + strings.Join(s.MinAgeExempt, ", ")
	}
	return rule
}
