package retention

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

// maxOwnLimits bounds the projects that one setting names, since pushes decode the settings.
const maxOwnLimits = 100

// projectLimits are settings like 10000,ci=50000: a number for each project, and others for some.
func projectLimits(s *proto.Settings) (fields []field) {
	for _, limit := range metadata.ProjectLimits() {
		set := limit.In(s)
		about := limit.About + ", like 5000 or 5000,ci=20000; 0 for no limit"
		fields = append(fields, field{newSetting(limit.Name, limit.Text(s), *set != nil, about), func(text string) (err error) {
			*set, err = parseProjectLimit(text)
			return err
		}})
	}
	return fields
}

func parseProjectLimit(text string) (*proto.ProjectLimit, error) {
	if text == "" {
		return nil, nil
	}
	entries := strings.SplitN(text, ",", maxOwnLimits+2)
	if len(entries) > maxOwnLimits+1 {
		return nil, fmt.Errorf("at most %d projects can have a limit of their own: raise that for all", maxOwnLimits)
	}
	each, err := strconv.ParseUint(strings.TrimSpace(entries[0]), 10, 31)
	if err != nil {
		return nil, fmt.Errorf("%.40q is not a number below 2 billion: begin with the limit for all projects, like 5000 or 5000,ci=20000", entries[0])
	}
	limit := &proto.ProjectLimit{Each: each, Projects: map[string]uint64{}}
	for _, entry := range entries[1:] {
		project, number, _ := strings.Cut(strings.TrimSpace(entry), "=")
		own, err := strconv.ParseUint(number, 10, 31)
		if err != nil || !reference.ValidRepository(project) || strings.Contains(project, "/") {
			return nil, fmt.Errorf("%.40q is not a project with its limit, like ci=20000", entry)
		}
		if _, twice := limit.Projects[project]; twice {
			return nil, fmt.Errorf("project %s has two limits: remove one", project)
		}
		limit.Projects[project] = own
	}
	return limit, nil
}
