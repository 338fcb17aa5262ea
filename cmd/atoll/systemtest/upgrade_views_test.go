package systemtest

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
)

// upgradedViews are the commands that show level2Content, each with the fields that may change: those that depend on the node
// that leads, on the time or on the load, and sentences for people.
var upgradedViews = map[string][]string{
	"user list":                              {"last_used"},
	"robot list":                             {"last_used"},
	"node token list":                        nil,
	"policy show":                            nil,
	"cluster settings list":                  {"about"},
	"upstream list":                          {"state", "ttl"}, // The default gets shorter: see checkUnsafeChoices.
	"mirror show west":                       {"node", "next"},
	"webhook show deploy":                    {"waiting", "waiting_at_most"},
	"search shop":                            nil,
	"repository usage " + shop:               nil,
	"repository usage team/small":            nil,
	"repository show " + shop:                nil,
	"tag list " + shop:                       nil,
	"tag history " + shop + ":latest":        nil,
	"image list --deleted " + shop:           nil,
	"image list --untagged " + shop:          nil,
	"log --repository " + shop:               nil,
	"repository events --repository " + shop: nil,
}

// restoredViews are those of them that show the same after a restore, which makes the accounts anew.
var restoredViews = map[string][]string{
	"user list":                    {"created", "updated", "last_used"},
	"robot list":                   {"created", "updated", "last_used"},
	"upstream list":                {"state", "ttl"},
	"tag list " + shop:             nil,
	"image list --deleted " + shop: nil,
}

// views are the JSON values that commands print, by command.
type views map[string][]any

func (c *releasedCluster) view(line string) (values []any) {
	c.t.Helper()
	out := json.NewDecoder(strings.NewReader(c.operate(append(strings.Fields(line), "--json")...)))
	for out.More() {
		var value any
		must(c.t, out.Decode(&value))
		values = append(values, value)
	}
	return values
}

func (c *releasedCluster) takeViews() views {
	c.t.Helper()
	taken := views{}
	for line := range upgradedViews {
		taken[line] = c.view(line)
		if shown := fmt.Sprint(taken[line]); shown == "[]" || shown == "[[]]" {
			c.t.Fatalf("atoll %s shows nothing", line)
		}
	}
	return taken
}

// check wants the commands to show all that they have shown before. They may show more.
func (before views) check(c *releasedCluster, commands map[string][]string) {
	c.t.Helper()
	for line, unsteady := range commands {
		if now := c.view(line); !includes(now, before[line], unsteady) {
			c.t.Errorf("atoll %s has shown\n%s\nand now shows\n%s", line, encoded(before[line]), encoded(now))
		}
	}
}

// includes reports whether a JSON value has all fields and elements of another, the elements in the same order.
// It leaves out the unsteady fields.
func includes(whole, part any, unsteady []string) bool {
	switch part := part.(type) {
	case map[string]any:
		fields, _ := whole.(map[string]any)
		for name, value := range part {
			if !slices.Contains(unsteady, name) && !includes(fields[name], value, unsteady) {
				return false
			}
		}
		return fields != nil
	case []any:
		elements, isList := whole.([]any)
		for _, element := range elements {
			if len(part) > 0 && includes(element, part[0], unsteady) {
				part = part[1:]
			}
		}
		return isList && len(part) == 0
	}
	return whole == part
}
