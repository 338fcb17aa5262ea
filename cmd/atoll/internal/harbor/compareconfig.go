package harbor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/configfile"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// The configuration agrees if a dry run of 'atoll cluster apply --sync' finds nothing to change. Retention is left to compareRetention, since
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

// compareSources finds projects in which another source has a say. Every Harbor has a project library.
func (k *comparer) compareSources(ctx context.Context) error {
	sources, err := cli.Do(ctx, k.cluster.Data, configfile.ListSources, api.None{})
	if err != nil {
		return err
	}
	delete(sources.Projects, k.wanted.file.Source)
	isShared := func(name string) bool { return name != "library" && inside(k.wanted.file.Projects)(name) }
	for _, source := range sortedKeys(sources.Projects) {
		if i := slices.IndexFunc(sources.Projects[source], isShared); i >= 0 {
			k.differ(kindAccess, "source "+source,
				"if that was this Harbor's name, print the file with --former-source, and apply it; otherwise remove the project from one Harbor",
				"it has given project %s too, and its members and robots stay", sources.Projects[source][i])
		} else {
			k.note("source "+source, "what it has given stays, and was not compared")
		}
	}
	return nil
}

// compareLeftOut checks that the operator has made up for what the file lacks, and notes the quotas that only the cluster has.
func (k *comparer) compareLeftOut(context.Context) error {
	for _, name := range k.wanted.uncached {
		if !inside(k.actual.Upstreams)(name) {
			k.differ(kindConfiguration, "proxy cache "+name, "add one with 'atoll upstream add'", "atoll has no upstream of that name")
		}
	}
	for _, name := range sortedKeys(k.wanted.file.Projects) {
		wanted, actual, err := k.rulesOf(name)
		if err != nil {
			return err
		}
		if r, lost := k.wanted.unprotected[name]; lost && len(actual.GetImmutable()) <= len(wanted.GetImmutable()) {
			k.differ(kindConfiguration, "project "+name, "add an entry for its tags with 'atoll project rules'", "the immutability rule %s is left out", r)
		}
		if quota := k.actual.Projects[name].Quota; quota != "" && k.wanted.file.Projects[name].Quota == "" {
			k.note("project "+name, "it has a quota of %s only in atoll", quota)
		}
	}
	return nil
}

func (k *comparer) compareConfiguration(ctx context.Context) error {
	text, err := k.fileToCompare()
	if err != nil {
		return err
	}
	file := configfile.ConfigSource{Name: "file", Text: string(text), Values: k.wanted.values}
	request := configfile.ApplyRequest{Files: []configfile.ConfigSource{file}, Sync: true, DryRun: true}
	result, err := cli.Do(ctx, k.cluster.Data, configfile.ApplyConfiguration, api.WithBody(request))
	if refusal, ok := errors.AsType[*api.Error](err); ok && refusal.Code == configfile.CodeMistakes {
		for _, found := range mistakeLine.FindAllStringSubmatch(refusal.Message, -1) {
			k.differ(kindConfiguration, "the printed file", "mend that, "+applyAgain, "the cluster would refuse it: %s", found[1])
		}
		return nil
	}
	if err != nil {
		return err
	}
	for _, change := range result.Changes {
		k.addChange(change)
	}
	if len(k.Differences) == 0 { // Otherwise most are about the changes.
		for _, warning := range result.Warnings {
			k.note("the printed file", "%s", warning)
		}
	}
	for _, local := range result.Local {
		k.note(local, "this was made in atoll")
	}
	return nil
}

// mistakeLine has a mistake without its place, which is another in the printed file. The last line of a refusal is no mistake.
var mistakeLine = regexp.MustCompile(`(?:file(?::\d+)?: )?(.+)\n`)

// addChange makes a note of a change that no pull, push or deletion depends on, and a difference of any other.
func (k *comparer) addChange(change configfile.ConfigChange) {
	about := change.Kind + " " + change.Name
	text := map[string]string{
		configfile.Add: "atoll lacks it", configfile.Change: "atoll must change", configfile.Remove: "Harbor no longer has it",
	}[change.Action]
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
