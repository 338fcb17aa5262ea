package configfile

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
)

// field is a field of a struct that has a key in files.
type field struct {
	reflect.StructField
	key string
}

func fieldsOf(t reflect.Type) (fields []field) {
	for _, f := range reflect.VisibleFields(t) {
		if key, _, _ := strings.Cut(f.Tag.Get("yaml"), ","); key != "" && key != "-" {
			fields = append(fields, field{f, key})
		}
	}
	return fields
}

// allowed returns the texts that the field, or each of its entries, can have; none for any.
func (f field) allowed() []string {
	return strings.FieldsFunc(f.Tag.Get("enum"), func(r rune) bool { return r == ',' })
}

func keysOf(fields []field) string {
	keys := make([]string, len(fields))
	for i, f := range fields {
		keys[i] = f.key
	}
	return strings.Join(keys, ", ")
}

// IsProjectKey reports whether a word is one of the keys of a project.
func IsProjectKey(word string) bool {
	return slices.ContainsFunc(fieldsOf(reflect.TypeFor[Project]()), func(f field) bool { return f.key == word })
}

// IsEmpty reports whether the file names no setting, policy or object.
func (f File) IsEmpty() bool {
	sections := reflect.ValueOf(f)
	return f.Policy == "" && !slices.ContainsFunc(fieldsOf(sections.Type()), func(s field) bool {
		return s.Type.Kind() == reflect.Map && sections.FieldByIndex(s.Index).Len() > 0
	})
}

// Complete returns the object at a path, with the values of another one for the keys that the files leave out.
func (in *Input) Complete[T any](at Path, given, other T) T {
	into, from := reflect.ValueOf(&given).Elem(), reflect.ValueOf(other)
	for _, f := range fieldsOf(into.Type()) {
		if !in.Has(at.To(f.key)) {
			into.FieldByIndex(f.Index).Set(from.FieldByIndex(f.Index))
		}
	}
	return given
}

// Without returns an object in which some keys have their defaults. goes is asked about each key that has a value.
func Without[T any](object T, goes func(key string) bool) T {
	for _, f := range fieldsOf(reflect.TypeFor[T]()) {
		if value := reflect.ValueOf(&object).Elem().FieldByIndex(f.Index); !value.IsZero() && goes(f.key) {
			value.SetZero()
		}
	}
	return object
}

// Differences describes how an object differs from an earlier version, a line for each key. Of a Value or Secret it says only
// that it has changed.
func Differences[T any](old, next T) (lines []string) {
	for _, f := range fieldsOf(reflect.TypeFor[T]()) {
		a, b := reflect.ValueOf(old).FieldByIndex(f.Index), reflect.ValueOf(next).FieldByIndex(f.Index)
		switch was, is := show(a), show(b); {
		case was == is && (was == "" || reflect.DeepEqual(a.Interface(), b.Interface())):
		case was == "":
			lines = append(lines, f.key+" "+is)
		case is == "":
			lines = append(lines, fmt.Sprintf("%s none (was %s)", f.key, was))
		case was == is:
			lines = append(lines, f.key+" changed")
		default:
			lines = append(lines, fmt.Sprintf("%s %s (was %s)", f.key, is, was))
		}
	}
	return lines
}

// show returns a field's value for people; empty if it has none.
func show(v reflect.Value) string {
	if v.IsZero() {
		return ""
	}
	switch value := v.Interface().(type) {
	case Value, Secret:
		return "set"
	case map[string]Value:
		return strings.Join(slices.Sorted(maps.Keys(value)), ", ")
	case []string:
		return strings.Join(value, ", ")
	case []WarmRule:
		words := make([]string, len(value))
		for i, rule := range value {
			words[i] = fmt.Sprintf("the newest %d of %s:%s", rule.Newest, rule.Repositories, rule.Tags)
		}
		return strings.Join(words, "; ")
	case []Permission:
		words := make([]string, len(value))
		for i, rule := range value {
			words[i] = strings.Join(rule.Rights, ", ") + " in " + strings.Join(rule.Repositories, ", ")
		}
		return strings.Join(words, "; ")
	}
	return fmt.Sprint(reflect.Indirect(v))
}
