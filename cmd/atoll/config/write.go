package config

import (
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/atollregistry/atoll/cmd/atoll/input"
)

// write returns a value of the setting as one line of YAML, from which Load reads exactly the same. nil is the zero value.
func (s Setting) write(value any) string {
	if value != nil {
		return writeValue(s.Kind, reflect.ValueOf(value))
	}
	switch s.Kind {
	case input.Text, input.Keyword, input.File:
		return `""`
	case input.Bool:
		return "false"
	case input.Number, input.Bytes, input.Duration:
		return "0"
	default:
		return "[]"
	}
}

// plainText matches texts that need no quotes, unless they are among yamlWords.
var (
	plainText = regexp.MustCompile(`^[A-Za-z/][A-Za-z0-9/._-]*$`)
	yamlWords = []string{"true", "false", "null", "yes", "no", "on", "off"}
)

func writeValue(kind input.Kind, v reflect.Value) string {
	var parts []string
	switch {
	case kind == input.Duration:
		return inUnits(v.Int(), time.Duration(v.Int()).String(), []unit{{"d", int64(24 * time.Hour)}, {"h", int64(time.Hour)}, {"m", int64(time.Minute)}})
	case kind == input.Bytes:
		return inUnits(v.Convert(reflect.TypeFor[int64]()).Int(), fmt.Sprint(v), []unit{{"TiB", 1 << 40}, {"GiB", 1 << 30}, {"MiB", 1 << 20}, {"GB", 1e9}, {"MB", 1e6}, {"KiB", 1 << 10}})
	case v.Kind() == reflect.Slice:
		for i := range v.Len() {
			parts = append(parts, writeValue(kind, v.Index(i)))
		}
		return "[" + strings.Join(parts, ", ") + "]"
	case v.Kind() == reflect.Struct:
		for i := range v.NumField() {
			if !v.Field(i).IsZero() {
				parts = append(parts, v.Type().Field(i).Tag.Get("koanf")+": "+writeValue(kind, v.Field(i)))
			}
		}
		return "{" + strings.Join(parts, ", ") + "}"
	case v.Kind() == reflect.String && (!plainText.MatchString(v.String()) || slices.Contains(yamlWords, strings.ToLower(v.String()))):
		return strconv.Quote(v.String())
	}
	return fmt.Sprint(v)
}

type unit struct {
	name string
	size int64
}

// inUnits writes a number in the first unit that divides it.
func inUnits(n int64, otherwise string, units []unit) string {
	for _, u := range units {
		if n > 0 && n%u.size == 0 {
			return fmt.Sprint(n/u.size, u.name)
		}
	}
	return otherwise
}
