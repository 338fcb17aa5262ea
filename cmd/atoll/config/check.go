package config

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/spf13/pflag"
)

// settingError is an error in the value of one setting.
type settingError struct {
	key string
	error
}

// Check returns all errors of the configuration, joined, without those that follow from others.
func Check(ctx context.Context, flags *pflag.FlagSet, environ []string) error {
	if _, _, err := fileLayers(flags, environ); err != nil {
		return err // Without the file, most other errors would be misleading.
	}
	cfg, err := Load(flags, environ)
	faults := separate(err)
	var told []string // prefixes of errors about settings that have one already
	for _, fault := range faults {
		if setting := (settingError{}); errors.As(fault, &setting) {
			told = append(told, setting.key+": ")
		}
	}
	invalid := cfg.Validate() // also sets derived values
	for _, found := range [][]error{separate(invalid), cfg.Doubts(), separate(cfg.Check(ctx))} {
		found = slices.DeleteFunc(found, func(fault error) bool {
			return slices.ContainsFunc(told, func(key string) bool { return strings.HasPrefix(fault.Error(), key) })
		})
		for _, fault := range found {
			key, _, _ := strings.Cut(fault.Error(), ": ")
			told = append(told, key+": ")
			if setting := (settingError{}); errors.As(fault, &setting) {
				told = append(told, setting.key+": ")
			}
		}
		faults = append(faults, found...)
	}
	return errors.Join(faults...)
}

// separate splits joined errors.
func separate(err error) []error {
	joined, is := err.(interface{ Unwrap() []error })
	if !is {
		if err == nil {
			return nil
		}
		return []error{err}
	}
	var parts []error
	for _, part := range joined.Unwrap() {
		parts = append(parts, separate(part)...)
	}
	return parts
}

func (e settingError) Unwrap() error { return e.error }
