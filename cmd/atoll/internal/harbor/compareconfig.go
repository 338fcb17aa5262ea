package harbor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/configfile"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// The configuration agrees if a dry run of 'atoll apply --sync' finds nothing to change. Retention is left to compareRetention, since
// it may keep more.

// configuration is that of a cluster.
type configuration struct {
	configfile.File
	policy *proto.Policy
}

func (c Cluster) configuration(ctx context.Context) (*configuration, error) {
	dump, err := cli.Do(ctx, c.Data, configfile.DumpConfiguration, api.None{})
	if err != nil {
		return nil, err
	}
	in := configfile.Read(configfile.ConfigSource{Name: "dump", Text: dump.Text})
	if mistakes := in.Mistakes(); len(mistakes) > 0 {
		return nil, fmt.Errorf("the cluster's configuration can't be read (%s): use the same release as the cluster", mistakes[0])
	}
	rules, err := policy.Parse([]byte(in.Policy))
	return &configuration{in.File, rules}, err
}

// rulesOf returns those of a project at both sites.
func (k *comparer) rulesOf(project string) (wanted, actual *proto.Policy, _ error) {
	parse := func(file configfile.File) (*proto.Policy, error) {
		return policy.ParseProjectRules(project, []byte(cmp.Or(file.Projects[project].Rules, configfile.NoRules)))
	}
	wanted, wantedErr := parse(k.wanted.file)
	actual, actualErr := parse(k.actual.File)
	return wanted, actual, cmp.Or(wantedErr, actualErr)
}

func (k *comparer) compareConfiguration(ctx context.Context) error {
	for _, name := range k.wanted.uncached {
		if !inside(k.actual.Upstreams)(name) {
			k.differ(kindConfiguration, "proxy cache "+name, "add one with 'atoll upstream add'", "atoll has no upstream of that name")
		}
	}
	text, err := k.fileToCompare()
	if err != nil {
		return err
	}
	file := configfile.ConfigSource{Name: "Harbor's file", Text: string(text), Values: k.wanted.values}
	request := configfile.ApplyRequest{Files: []configfile.ConfigSource{file}, Sync: true, DryRun: true}
	result, err := cli.Do(ctx, k.cluster.Data, configfile.ApplyConfiguration, api.WithBody(request))
	if refusal, ok := errors.AsType[*api.Error](err); ok && refusal.Code == configfile.CodeMistakes {
		k.differ(kindConfiguration, "the printed file", "mend that, "+applyAgain, "the cluster would refuse it: %s", refusal.Message)
		return nil
	}
	if err != nil {
		return err
	}
	for _, change := range result.Changes {
		k.addChange(change)
	}
	for _, local := range result.Local {
		k.note(local, "this was made in atoll")
	}
	return nil
}

// addChange makes a note of a change that no pull, push or deletion depends on, and a difference of any other.
func (k *comparer) addChange(change configfile.ConfigChange) {
	about := change.Kind + " " + change.Name
	text := map[string]string{configfile.Add: "atoll lacks it", configfile.Change: "atoll must change", configfile.Remove: "Harbor no longer has it"}[change.Action]
	if len(change.Details) > 0 {
		text += ": " + strings.Join(change.Details, "; ")
	}
	switch {
	case change.Kind == "source", change.Name == collectUntagged:
	case (change.Kind == "webhook" || change.Kind == "mirror") && change.Action != configfile.Remove:
		k.note(about, "%s", text)
	default:
		k.differ(kindConfiguration, about, applyAgain, "%s", text)
	}
}

// fileToCompare returns the translation with the cluster's own retention rules, and its own secrets where Harbor's are not known.
func (k *comparer) fileToCompare() ([]byte, error) {
	file := k.wanted.file
	file.Projects = maps.Clone(file.Projects)
	for name, project := range file.Projects {
		wanted, actual, err := k.rulesOf(name)
		if err != nil {
			return nil, err
		}
		wanted.Retention = actual.GetRetention()
		project.Rules = configfile.Rules(policy.FormatProjectRules(wanted))
		file.Projects[name] = project
	}
	file.Robots = changed(file.Robots, func(name string, robot *configfile.Robot) {
		if inside(k.wanted.unchecked)(name) {
			robot.Secret, robot.Expires = configfile.Secret{Text: configfile.Hidden}, ""
		}
	})
	file.Webhooks = changed(file.Webhooks, func(name string, hook *configfile.Webhook) {
		hook.Headers = k.actual.Webhooks[name].Headers
		if hook.URL.File != "" {
			hook.URL = cmp.Or(k.actual.Webhooks[name].URL, configfile.Value{Text: k.wanted.webhookOrigins[name]})
		}
	})
	file.Upstreams = changed(file.Upstreams, func(_ string, upstream *configfile.Upstream) { hidePassword(&upstream.Login) })
	file.Mirrors = changed(file.Mirrors, func(_ string, mirror *configfile.Mirror) { hidePassword(&mirror.Login) })
	return configfile.Write(&file)
}

// changed returns a copy of a section in which each object is edited.
func changed[T any](section map[string]T, edit func(name string, object *T)) (edited map[string]T) {
	for name, object := range section {
		edit(name, &object)
		put(&edited, name, object)
	}
	return edited
}

func hidePassword(login *configfile.Login) {
	if login.User != "" {
		login.Password = configfile.Secret{Text: configfile.Hidden}
	}
}
