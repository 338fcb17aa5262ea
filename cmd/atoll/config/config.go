// Package config reads a node's settings from flags, the environment and a YAML file, and checks them.
package config

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/knadh/koanf/providers/env/v2"
	"github.com/knadh/koanf/providers/posflag"
	"github.com/knadh/koanf/v2"
	"github.com/spf13/pflag"

	"github.com/atollregistry/atoll/cmd/atoll/input"
	"github.com/atollregistry/atoll/consensus/util/textfile"
	"github.com/atollregistry/atoll/node/settings"
)

const (
	// VariablePrefix begins the names of all environment variables.
	VariablePrefix = "ATOLL_"
	// Variable is the environment variable with the path of the configuration file.
	Variable = VariablePrefix + "CONFIG"
	// FlagName is the name of the flag with that path.
	FlagName = "config"
	// Installed is the configuration file of a node that was installed from a package.
	Installed = "/etc/atoll.yaml"
)

// kubernetesVariable matches variables that Kubernetes sets in every container of a namespace with a Service named atoll or
// atoll-something. They are not settings.
var kubernetesVariable = regexp.MustCompile(`^ATOLL_([A-Z0-9_]+_)?(SERVICE_(HOST|PORT)(_[A-Z0-9_]+)?|PORT(_[0-9]+_(TCP|UDP|SCTP)(_[A-Z]+)?)?)$`)

// AddFlags adds a flag for every setting, and one for the configuration file.
func AddFlags(flags *pflag.FlagSet) {
	flags.String(FlagName, "", "YAML configuration `FILE` (environment: "+Variable+")")
	defaults := Values(settings.DefaultConfig())
	for _, s := range Settings() {
		usage := s.Usage
		if value := defaults[s.Key]; value != nil {
			usage += " (default " + s.Kind.Format(value) + ")"
		}
		if s.Key != "data" { // The nodes of earlier releases must go on starting.
			usage += `; "" for none`
		}
		flag := flags.VarPF(&settingValue{kind: s.Kind}, s.Flag(), "", usage)
		if s.Kind == input.Bool {
			flag.NoOptDefVal = "true"
		}
	}
}

// settingValue checks a flag when it is parsed.
type settingValue struct {
	kind input.Kind
	text string
}

// String implements pflag.Value.
func (v *settingValue) String() string { return v.text }

// Type implements pflag.Value.
func (v *settingValue) Type() string { return v.kind.String() }

// Set implements pflag.Value. A repeated flag adds to a list.
func (v *settingValue) Set(text string) error {
	if _, err := v.kind.Parse(text); err != nil {
		return err
	}
	if v.kind == input.List && v.text != "" {
		text = v.text + "," + text
	}
	v.text = text
	return nil
}

// Load merges the sources of the configuration: flags override the environment, the environment overrides the file, a later
// document of the file overrides an earlier one, and the file overrides the defaults. It returns all errors, joined, together
// with the configuration without the wrong values. node.New checks whether the values fit together.
func Load(flags *pflag.FlagSet, environ []string) (settings.Config, error) {
	cfg, _, err := LoadWithSources(flags, environ)
	return cfg, err
}

// LoadWithSources is Load, and tells where the settings were given.
func LoadWithSources(flags *pflag.FlagSet, environ []string) (settings.Config, Sources, error) {
	cfg, sources := settings.DefaultConfig(), Sources{}
	merged := koanf.New(".")
	layers, doubts, fileFault := fileLayers(flags, environ)
	environment, environmentFault := environmentLayer(environ)
	given, flagFault := flagLayer(flags)
	faults := []error{fileFault, environmentFault, flagFault}
	for i, layer := range append(layers, environment, given) {
		if layer.values == nil {
			continue
		}
		if err := layer.document.oddSpace; err != nil {
			cfg.DoubtValue(layer.source + ": " + err.Error())
		}
		found, odd := layer.mergeInto(merged, sources)
		doubts = append(doubts, odd...)
		// A node with data starts despite faults in later documents, but not without a setting that is merely quoted.
		isLaterDocument := i > 0 && i < len(layers)
		if isLaterDocument && !errors.Is(errors.Join(found...), textfile.ErrQuoted) {
			doubts = append(doubts, found...)
		} else {
			faults = append(faults, found...)
		}
	}
	if err := merged.Unmarshal("", &cfg); err != nil {
		faults = append(faults, fmt.Errorf("read configuration: %w", err))
	}
	if merged.Exists("collect.untagged") && cfg.Collect.Untagged == 0 {
		cfg.Collect.KeepUntagged()
	}
	if cfg.Name == "" {
		host, err := os.Hostname()
		if err != nil {
			faults = append(faults, fmt.Errorf("name is not set, and the host name is unknown: %w", err))
		}
		cfg.Name, _, _ = strings.Cut(strings.ToLower(host), ".")
	}
	cfg.Doubt(doubts...)
	return cfg, sources, errors.Join(faults...)
}

// layer is one source of configuration.
type layer struct {
	// source names the layer in errors, and spelling returns its name for a key.
	source   string
	spelling func(key string) string
	values   *koanf.Koanf
	// document is set for layers of the configuration file.
	document document
}

// place returns the source and, if known, the line of a key.
func (l layer) place(key string) string {
	if line := l.document.lines[key]; line > 0 {
		return fmt.Sprintf("%s: line %d", l.source, line)
	}
	return l.source
}

// origin returns the line, variable or flag that gives a key.
func (l layer) origin(key string) string {
	if l.document.lines == nil {
		return l.spelling(key)
	}
	return l.place(key)
}

// mergeInto checks the layer's keys and values, and merges the valid ones. Doubts concern merged values.
func (l layer) mergeInto(merged *koanf.Koanf, sources Sources) (faults, doubts []error) {
	for _, key := range l.values.Keys() {
		value := l.values.Get(key)
		kind, err := l.kindOf(key, value)
		if err != nil {
			faults = append(faults, fmt.Errorf("%s: %w", l.place(key), err))
			continue
		}
		if kind == 0 {
			continue // an empty section
		}
		value, err = kind.Parse(value)
		if err == nil {
			err = merged.Set(key, value)
		}
		if err != nil {
			faults = append(faults, settingError{key, fmt.Errorf("%s: %s: %w", l.place(key), l.spelling(key), err)})
			continue
		}
		sources[key] = l.origin(key)
		if path, is := value.(string); is && kind == input.File {
			if err := input.CheckPath(path); err != nil {
				doubts = append(doubts, settingError{key, fmt.Errorf("%s: %s: %w", l.place(key), l.spelling(key), err)})
			}
		}
	}
	if len(faults) > 0 {
		for _, lookalike := range l.document.lookalikes {
			faults = append(faults, fmt.Errorf("%s: %w", l.source, lookalike))
		}
	}
	return faults, doubts
}

// kindOf returns the kind of a key's value, or 0 for an empty section.
func (l layer) kindOf(key string, value any) (input.Kind, error) {
	var keys []string
	for _, s := range Settings() {
		if s.Key == key {
			return s.Kind, nil
		}
		if strings.HasPrefix(s.Key, key+".") {
			keys = append(keys, s.Key)
		}
	}
	if name, _, joined := strings.Cut(key, ":"); joined { // What follows may be a secret.
		return 0, fmt.Errorf("%q and its value are read as one key: put a plain space after the colon", name)
	}
	if len(keys) == 0 {
		return 0, input.Unknown("key", key, SettingNames(func(s Setting) string { return s.Key }))
	}
	if value == nil || reflect.ValueOf(value).Kind() == reflect.Map {
		return 0, nil
	}
	return 0, fmt.Errorf("%s is a section, and takes no value: it needs some of the keys %s", key, strings.Join(keys, ", "))
}

// fileLayers returns a layer for each document of the configuration file, and doubts about unreadable ones.
func fileLayers(flags *pflag.FlagSet, environ []string) (layers []layer, doubts []error, err error) {
	path, err := flags.GetString(FlagName)
	if err != nil {
		return nil, nil, err
	}
	path, err = input.Plain(cmp.Or(path, lookup(environ, Variable)))
	if err != nil {
		return nil, nil, fmt.Errorf("--%s or %s: %w", FlagName, Variable, err)
	}
	if path == "" {
		return nil, nil, nil
	}
	documents, doubts, err := readConfigFile(path)
	if err != nil {
		return nil, nil, err
	}
	for _, document := range documents {
		values := koanf.New(".")
		if err := values.Load(document, nil); err != nil {
			return nil, nil, fmt.Errorf("read configuration file %s: %w", path, err)
		}
		layers = append(layers, layer{path, func(key string) string { return key }, values, document})
	}
	return layers, doubts, nil
}

// environmentLayer reads the ATOLL_ variables. An empty one counts as unset, since compose files have lines like
// ATOLL_ZONE=${ZONE}.
func environmentLayer(environ []string) (layer, error) {
	values := koanf.New(".")
	keys := map[string]string{}
	variables := map[string]string{}
	for _, s := range Settings() {
		keys[s.Environment()] = s.Key
		variables[s.Key] = s.Environment()
	}
	var faults []error
	provider := env.Provider(".", env.Opt{
		Prefix:      VariablePrefix,
		EnvironFunc: func() []string { return environ },
		TransformFunc: func(variable, value string) (string, any) {
			key, known := keys[variable]
			switch {
			case known && strings.TrimSpace(value) != "":
				return key, value
			case known || variable == Variable || kubernetesVariable.MatchString(variable):
				return "", nil
			}
			names := append(SettingNames(Setting.Environment), Variable)
			faults = append(faults, fmt.Errorf("environment: %w", input.Unknown("variable", variable, names)))
			return "", nil
		},
	})
	if err := values.Load(provider, nil); err != nil {
		return layer{}, fmt.Errorf("read environment: %w", err)
	}
	return layer{"environment", func(key string) string { return variables[key] }, values, document{}}, errors.Join(faults...)
}

func flagLayer(flags *pflag.FlagSet) (layer, error) {
	values := koanf.New(".")
	keys := map[string]string{}
	for _, s := range Settings() {
		keys[s.Flag()] = s.Key
	}
	provider := posflag.ProviderWithFlag(flags, ".", nil, func(f *pflag.Flag) (string, any) {
		return keys[f.Name], f.Value.String()
	})
	if err := values.Load(provider, nil); err != nil {
		return layer{}, fmt.Errorf("read flags: %w", err)
	}
	return layer{"command line", func(key string) string { return "--" + strings.ReplaceAll(key, ".", "-") }, values, document{}}, nil
}

// SettingNames returns the names of all settings in one spelling, such as Setting.Flag.
func SettingNames(spelling func(Setting) string) []string {
	var names []string
	for _, s := range Settings() {
		names = append(names, spelling(s))
	}
	return names
}

func lookup(environ []string, variable string) string {
	for _, entry := range slices.Backward(environ) {
		if value, ok := strings.CutPrefix(entry, variable+"="); ok {
			return value
		}
	}
	return ""
}

// Values returns the values of a configuration that are not zero, by key.
func Values(cfg settings.Config) map[string]any {
	values := map[string]any{}
	var walk func(prefix string, v reflect.Value)
	walk = func(prefix string, v reflect.Value) {
		for i := range v.NumField() {
			if !v.Type().Field(i).IsExported() {
				continue
			}
			key := prefix + v.Type().Field(i).Tag.Get("koanf")
			if field := v.Field(i); field.Kind() == reflect.Struct {
				walk(key+".", field)
			} else if !field.IsZero() {
				values[key] = field.Interface()
			}
		}
	}
	walk("", reflect.ValueOf(cfg))
	return values
}
