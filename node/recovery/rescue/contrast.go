package rescue

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/metadata/seal"
	"github.com/atollregistry/atoll/proto"
)

// The record of changes only names the account or setting that has changed. What is needed to repeat the change is in the old state.

// contrast says how the account, the project or the settings of a lost change differ between the old state and the cluster. It is
// empty for other changes.
func contrast(change *proto.Change, old, cluster *metadata.Store) (string, error) {
	switch change.GetAction() {
	case proto.ChangeAction_CHANGE_ACTION_SETTINGS_CHANGED:
		return contrastSettings(strings.Split(change.GetSubject(), ","), old.LocalSettings(), cluster.LocalSettings()), nil
	case proto.ChangeAction_CHANGE_ACTION_PROJECT_CHANGED:
		return contrastProjects(change.GetSubject(), old, cluster)
	case proto.ChangeAction_CHANGE_ACTION_ACCOUNT_CHANGED:
		was, oldErr := accountOrNil(old, change.GetSubject())
		is, err := accountOrNil(cluster, change.GetSubject())
		return contrastAccounts(was, is), errors.Join(oldErr, err)
	}
	return "", nil
}

func accountOrNil(store *metadata.Store, name string) (*proto.Account, error) {
	account, err := store.LocalAccount(name)
	if errors.Is(err, metadata.ErrAccountUnknown) {
		return nil, nil
	}
	return account, err
}

// sides puts two lists of facts side by side.
func sides(was, is []string) string {
	if len(was) == 0 {
		return "the old state and the cluster agree"
	}
	return "old state: " + strings.Join(was, ", ") + "; cluster: " + strings.Join(is, ", ")
}

// contrastAccounts takes nil for an account that does not exist. It shows no secret.
func contrastAccounts(old, now *proto.Account) string {
	oldFacts, facts := accountFacts(old), accountFacts(now)
	if (old == nil) != (now == nil) {
		return sides(oldFacts, facts)
	}
	var was, is []string
	for i := range facts {
		if oldFacts[i] != facts[i] {
			was, is = append(was, oldFacts[i]), append(is, facts[i])
		}
	}
	if !bytes.Equal(old.GetPasswordHash(), now.GetPasswordHash()) {
		was, is = append(was, "one password"), append(is, "another password")
	}
	if !sameMessages(old.GetSecrets(), now.GetSecrets()) {
		was, is = append(was, "some secrets"), append(is, "other secrets")
	}
	if !sameMessages(old.GetRules(), now.GetRules()) {
		was, is = append(was, "some rights"), append(is, "other rights")
	}
	return sides(was, is)
}

func sameMessages[M pb.Message](a, b []M) bool {
	return slices.EqualFunc(a, b, func(x, y M) bool { return pb.Equal(x, y) })
}

func accountFacts(account *proto.Account) []string {
	if account == nil {
		return []string{"no such account"}
	}
	kind, state, groups, description := "user", "enabled", "no groups", "no description"
	if account.GetKind() == proto.AccountKind_ACCOUNT_KIND_ROBOT {
		kind = "robot"
	}
	if account.GetDisabled() {
		state = "disabled"
	}
	if len(account.GetGroups()) > 0 {
		groups = "groups " + strings.Join(account.GetGroups(), ",")
	}
	if account.GetDescription() != "" {
		description = fmt.Sprintf("description %q", account.GetDescription())
	}
	return []string{kind, state, groups, description}
}

// contrastSettings takes the names that the record of changes has for settings.
func contrastSettings(names []string, old, now *proto.Settings) string {
	oldValues, values := settingValues(old), settingValues(now)
	var was, is []string
	for _, name := range names {
		if _, known := values[name]; !known {
			return ""
		}
		if oldValues[name] != values[name] {
			was, is = append(was, name+" "+oldValues[name]), append(is, name+" "+values[name])
		}
	}
	return sides(was, is)
}

func settingValues(s *proto.Settings) map[string]string {
	const unset = "not set"
	s = cmp.Or(s, &proto.Settings{})
	age := func(ms *int64) string {
		if ms == nil {
			return unset
		}
		return policy.FormatAge(time.Duration(*ms) * time.Millisecond)
	}
	redundancy := map[proto.Redundancy]string{proto.Redundancy_REDUNDANCY_NODE: "node", proto.Redundancy_REDUNDANCY_ZONE: "zone"}
	rate := "auto"
	if bytes, set := metadata.RepairRate(s); set {
		rate = fmt.Sprint(bytes)
	}
	values := map[string]string{
		"collect.grace":     age(s.CollectGraceMs),
		"collect.untagged":  age(s.CollectUntaggedMs),
		"collect.events":    age(s.CollectEventsMs),
		"collect.interval":  age(s.CollectIntervalMs),
		"retention.history": age(s.HistoryMs),
		"retention.trail":   age(s.TrailMs),
		"retention.notice":  age(s.NoticeMs),
		"retention.paused":  fmt.Sprint(s.RetentionPaused),
		"usage.uncounted":   cmp.Or(strings.Join(s.UncountedAccounts, ","), unset),
		"usage.metrics":     cmp.Or(strings.Join(s.UsageMetrics, ","), unset),
		"redundancy":        cmp.Or(redundancy[s.Redundancy], "auto"),
		"repair":            fmt.Sprintf("--rate %s --concurrency %d", rate, s.RepairConcurrency),
		"rebalance":         fmt.Sprint("paused ", s.RebalancePaused),
		"reencode":          fmt.Sprint(s.Reencode),
		"inventory":         fmt.Sprint(metadata.HasInventory(s)),
		"upgrade":           fmt.Sprint("held ", s.UpgradeHeld),

		"advisories.source":     cmp.Or(seal.ShownSource(s.AdvisoriesSource), unset),
		"advisories.ecosystems": cmp.Or(strings.Join(s.AdvisoriesEcosystems, ","), unset),
		"advisories.every":      age(s.AdvisoriesEveryMs),
		"advisories.max-age":    age(s.AdvisoriesMaxAgeMs),

		"projects.public":         fmt.Sprint(!s.PublicProjectsForbidden),
		"projects.self-service":   fmt.Sprint(s.SelfService),
		"auth.stale-as-anonymous": fmt.Sprint(s.StaleAsAnonymous),
		"projects.default-quota":  policy.FormatBytes(s.SelfServiceQuotaBytes),
	}
	for _, limit := range metadata.ProjectLimits() {
		values[limit.Name] = limit.Text(s)
	}
	return values
}
