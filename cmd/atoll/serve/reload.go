package serve

import (
	"context"
	"maps"
	"os"
	"reflect"
	"slices"

	"github.com/rs/zerolog"
	"github.com/spf13/pflag"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/config"
	"github.com/atollregistry/atoll/cmd/atoll/serve/systemd"
	"github.com/atollregistry/atoll/node"
	"github.com/atollregistry/atoll/node/settings"
)

// reloader applies changes of the configuration to a running node.
type reloader struct {
	node  *node.Node
	flags *pflag.FlagSet
	// running is the configuration in use.
	running settings.Config
	sources config.Sources
	service *systemd.Service
	log     zerolog.Logger
}

// Run reloads at every signal, until ctx ends.
func (r *reloader) Run(ctx context.Context, hangups <-chan os.Signal) {
	for {
		select {
		case <-ctx.Done():
			return
		case signal := <-hangups:
			r.log.Info().Stringer("signal", signal).Msg("reloading the configuration and its files")
			r.service.Reload(r.reload)
		}
	}
}

func (r *reloader) load() (settings.Config, config.Sources, error) {
	if err := silentConfigFile(r.flags); err != nil {
		return settings.Config{}, nil, err
	}
	return config.LoadWithSources(r.flags, os.Environ())
}

func (r *reloader) reload() {
	next, sources, err := r.load()
	if err == nil {
		checked := next // Validate fills in what follows from other settings.
		if err = checked.Validate(); err == nil {
			checked.LogWarnings(r.log)
			r.node.WouldRestartWith(checked)
		}
	}
	r.node.ConfigUnusable(err)
	if err != nil {
		r.log.Error().Err(err).Msg("new configuration is invalid; keeping the old one")
	} else {
		r.takeOver(next, sources)
	}
	r.node.Reload()
}

// takeOver applies what can change while the node runs, and logs the rest.
func (r *reloader) takeOver(next settings.Config, sources config.Sources) {
	if next.Log.Level != r.running.Log.Level {
		cli.SetLogLevel(next.Log.Level)
		r.running.Log.Level, r.sources["log.level"] = next.Log.Level, sources["log.level"]
		r.node.ShowSettings(config.Show(r.running, r.sources))
		r.log.Info().Str("log.level", next.Log.Level).Msg("log level changed")
	}
	// Some count only at the first start, and are removed after it.
	changed := slices.DeleteFunc(changedSettings(r.running, next), func(key string) bool {
		return sources[key] == "" && slices.Contains([]string{"bootstrap", "token", "token-file"}, key)
	})
	r.node.NeedsRestart(changed)
	if len(changed) > 0 {
		r.log.Warn().Strs("settings", changed).Msg("changed settings need a restart")
	}
}

// changedSettings returns the keys whose values differ.
func changedSettings(was, is settings.Config) []string {
	before, after := config.Values(was), config.Values(is)
	both := maps.Clone(before)
	maps.Copy(both, after)
	keys := slices.Sorted(maps.Keys(both))
	return slices.DeleteFunc(keys, func(key string) bool { return reflect.DeepEqual(before[key], after[key]) })
}
