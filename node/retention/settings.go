package retention

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/gateway/advisories"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/metadata/yamltext"
	"github.com/atollregistry/atoll/proto"
)

func newSetting(name, value string, set bool, about string) cluster.Setting {
	return cluster.Setting{Name: name, Value: value, Set: set, About: about}
}

// field is a setting with its place in a record.
type field struct {
	cluster.Setting
	// set changes the record. An empty text unsets the field.
	set func(text string) error
}

// fields returns all settings in a record.
func (k *Keeper) fields(s *proto.Settings) []field {
	ages := k.store.Ages()
	return append([]field{
		keepingAge("collect.grace", &s.CollectGraceMs, ages.Grace, "time for which a blob without a manifest is kept"),
		keepingAge("collect.untagged", &s.CollectUntaggedMs, ages.Untagged, "time for which images are kept that were never tagged or pulled; 0 for ever"),
		keepingAge("collect.events", &s.CollectEventsMs, ages.Events, "time for which events can be read"),
		age("collect.interval", &s.CollectIntervalMs, ages.Interval, "time between garbage collections"),
		keepingAge("retention.history", &s.HistoryMs, ages.History, "time for which overwritten and deleted images can be restored"),
		keepingAge("retention.trail", &s.TrailMs, ages.Trail, "time for which the log shows a change"),
		keepingAge("retention.notice", &s.NoticeMs, ages.Notice, "time for which the plan shows something before a rule deletes it"),
		flag("retention.paused", &s.RetentionPaused, "rules delete nothing"),
		list("usage.uncounted", &s.UncountedAccounts, parseAccount, "accounts whose pulls don't count, like robot:scanner"),
		list("usage.metrics", &s.UsageMetrics, policy.ParseScope, "repositories and prefixes that have metrics, like team/**"),
		redundancy(&s.Redundancy),
		inventory(s),
		feedSource(&s.AdvisoriesSource),
		list("advisories.ecosystems", &s.AdvisoriesEcosystems, parseEcosystem, "ecosystems that are fetched from a URL, like Debian,Go; empty for all"),
		feedSchedule(&s.AdvisoriesEveryMs),
		age("advisories.max-age", &s.AdvisoriesMaxAgeMs, advisories.DefaultMaxAge, "age from which the advisories count as outdated; 0 for never"),
		permission("projects.public", &s.PublicProjectsForbidden, "projects may be public; otherwise they count as internal"),
		flag("projects.self-service", &s.SelfService, "users may create projects"),
		size("projects.default-quota", &s.SelfServiceQuotaBytes, "quota of the projects that users create; 0 for none"),
		flag("auth.stale-as-anonymous", &s.StaleAsAnonymous, "clients whose login fails may pull what everybody may"),
	}, projectLimits(s)...)
}

func age(name string, ms **int64, inForce time.Duration, about string) field {
	if *ms != nil { // The record need not be the one in force.
		inForce = time.Duration(**ms) * time.Millisecond
	}
	return field{newSetting(name, policy.FormatAge(inForce), *ms != nil, about), func(text string) error {
		if *ms = nil; text == "" {
			return nil
		}
		read, err := policy.ParseAge(text)
		*ms = new(read.Milliseconds())
		return err
	}}
}

// keepingAge is an age after which something is deleted.
func keepingAge(name string, ms **int64, inForce time.Duration, about string) field {
	f := age(name, ms, inForce, about)
	if f.Set {
		f.Warning = policy.DoubtMinutes(name, time.Duration(**ms)*time.Millisecond)
	}
	return f
}

// WarningIn returns the Warning of a setting in a record.
func (k *Keeper) WarningIn(s *proto.Settings, name string) string {
	for _, f := range k.fields(s) {
		if f.Name == name {
			return f.Warning
		}
	}
	return ""
}

func flag(name string, on *bool, about string) field {
	return field{newSetting(name, strconv.FormatBool(*on), *on, about), func(text string) error {
		value, ok := yamltext.Bool(text)
		if !ok && text != "" {
			return fmt.Errorf("%.40q is not true or false", text)
		}
		*on = value
		return nil
	}}
}

// inventory is a flag whose default depends on how the cluster was founded.
func inventory(s *proto.Settings) field {
	const about = "layers are read for their packages"
	return field{newSetting("inventory", strconv.FormatBool(metadata.HasInventory(s)), s.Inventory != nil, about), func(text string) error {
		if s.Inventory = nil; text == "" {
			return nil
		}
		s.Inventory = new(bool)
		return flag("inventory", s.Inventory, about).set(text)
	}}
}

// permission is a flag that is true unless it is set to false.
func permission(name string, forbidden *bool, about string) field {
	return field{newSetting(name, strconv.FormatBool(!*forbidden), *forbidden, about), func(text string) error {
		allowed, ok := yamltext.Bool(text)
		if !ok && text != "" {
			return fmt.Errorf("%.40q is not true or false", text)
		}
		*forbidden = ok && !allowed
		return nil
	}}
}

func size(name string, bytes *uint64, about string) field {
	value := "0"
	if *bytes > 0 {
		value = policy.ExactBytes(*bytes)
	}
	return field{newSetting(name, value, *bytes > 0, about), func(text string) error {
		read, err := policy.ParseBytes(cmp.Or(text, "0"))
		*bytes = uint64(read)
		return err
	}}
}

// redundancyNames are the values of the setting redundancy.
var redundancyNames = map[proto.Redundancy]string{
	proto.Redundancy_REDUNDANCY_UNSPECIFIED: "auto",
	proto.Redundancy_REDUNDANCY_NODE:        "node",
	proto.Redundancy_REDUNDANCY_ZONE:        "zone",
}

func redundancy(value *proto.Redundancy) field {
	const about = "what layers survive the loss of: node, zone, or auto for a zone where that takes little more space"
	set := *value != proto.Redundancy_REDUNDANCY_UNSPECIFIED
	return field{newSetting("redundancy", redundancyNames[*value], set, about), func(text string) error {
		for known, name := range redundancyNames {
			if name == cmp.Or(text, "auto") {
				*value = known
				return nil
			}
		}
		return fmt.Errorf("%.40q is not auto, node or zone", text)
	}}
}

func list[T fmt.Stringer](name string, entries *[]string, parse func(string) (T, error), about string) field {
	return field{newSetting(name, strings.Join(*entries, ","), len(*entries) > 0, about), func(text string) error {
		*entries = nil
		for part := range strings.FieldsFuncSeq(text, func(r rune) bool { return r == ',' }) {
			entry, err := parse(strings.TrimSpace(part))
			if err != nil {
				return err
			}
			*entries = append(*entries, entry.String())
		}
		return nil
	}}
}

// parseAccount reads an account's name in the form that logins give it.
func parseAccount(text string) (policy.Subject, error) {
	who, err := policy.ParseSubject(text)
	who.Name, _ = policy.FoldName(who.Name)
	return who, err
}

// Settings returns the cluster's settings.
func (k *Keeper) Settings(ctx context.Context) (settings []cluster.Setting, err error) {
	if err := k.store.CatchUp(ctx); err != nil {
		return nil, err
	}
	for _, f := range k.fields(k.store.LocalSettings()) {
		f.Value = Shown(f.Name, f.Value)
		settings = append(settings, f.Setting)
	}
	return settings, nil
}

// Set changes a setting, or unsets it by an empty value, and returns what is in force then.
func (k *Keeper) Set(ctx context.Context, name, value string) (cluster.Setting, error) {
	alone := &proto.Settings{AdvisoriesSource: k.store.LocalSettings().GetAdvisoriesSource()} // Its shown form leaves it as it is.
	trial := k.fields(alone)
	i := slices.IndexFunc(trial, func(f field) bool { return f.Name == name })
	if i < 0 {
		return cluster.Setting{}, &api.Error{
			Status: http.StatusNotFound, Code: "setting_unknown",
			Message: fmt.Sprintf("the cluster has no setting %.40q: 'atoll cluster settings list' shows all", name),
		}
	}
	if err := trial[i].set(value); err != nil {
		return cluster.Setting{}, api.Invalid("%s: %v", name, err)
	}
	if err := cmp.Or(k.store.CatchUp(ctx), checkUntagged(k.store.Ages(), alone)); err != nil {
		return cluster.Setting{}, err
	}
	var unchanged bool
	err := k.store.ChangeSettings(ctx, func(s *proto.Settings) {
		before := pb.Clone(s)
		_ = k.fields(s)[i].set(value) // as in the trial
		unchanged = pb.Equal(before, s)
	})
	if err != nil {
		return cluster.Setting{}, err
	}
	settings, err := k.Settings(ctx)
	if err != nil {
		return cluster.Setting{}, err
	}
	settings[i].Unchanged = unchanged
	return settings[i], nil
}

// checkUntagged refuses a change after which a platform could be collected while its index is still being pushed.
func checkUntagged(ages metadata.Ages, change *proto.Settings) error {
	switch {
	case change.CollectGraceMs != nil:
		ages.Grace = time.Duration(change.GetCollectGraceMs()) * time.Millisecond
	case change.CollectUntaggedMs != nil:
		ages.Untagged = time.Duration(change.GetCollectUntaggedMs()) * time.Millisecond
	default:
		return nil
	}
	if ages.Untagged > 0 && ages.Untagged < ages.Grace {
		remedy := cmp.Or(policy.DoubtMinutes("collect.untagged", ages.Untagged), "change the other one first")
		return api.Invalid("collect.untagged (%s) must not be shorter than collect.grace (%s), or parts of an image could go during its push: %s",
			policy.FormatAge(ages.Untagged), policy.FormatAge(ages.Grace), remedy)
	}
	return nil
}
