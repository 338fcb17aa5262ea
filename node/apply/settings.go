package apply

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/gateway/api/configfile"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/metadata/seal"
	"github.com/atollregistry/atoll/node/retention"
	"github.com/atollregistry/atoll/proto"
)

// retentionPaused is not pruned: an operator or a restore has paused retention because the rules would delete what must stay.
const retentionPaused = "retention.paused"

// planSettings changes all settings in one write, since some depend on each other.
func (p *plan) planSettings() {
	next, was := pb.CloneOf(p.old.settings), p.Space.SetIn(p.old.settings)
	for _, name := range names(was) {
		if _, listed := p.in.Settings[name]; !listed && name != retentionPaused && p.goes(kindSetting, name) {
			p.in.Refuse(pathOf(kindSetting), p.Space.Edit(next, name, ""))
		}
	}
	for _, name := range names(p.in.Settings) {
		trial, at := pb.CloneOf(next), pathOf(kindSetting, name)
		if given := p.in.Settings[name]; strings.HasSuffix(given, seal.HiddenPath) && given != retention.Shown(name, was[name]) {
			p.warn("the setting %s stays as it is, since the path of its URL is hidden: give the whole URL", name)
			continue
		}
		if !p.in.Refuse(at, p.Space.Edit(trial, name, p.in.Settings[name])) &&
			(pb.Equal(trial, next) || p.allows(at, &proto.Command{Body: &proto.Command_PutSettings{PutSettings: &proto.PutSettings{Settings: trial}}})) {
			next = trial
		}
	}
	p.next.settings = next
	changed := map[string]string{}
	is := p.Space.SetIn(next)
	for _, name := range slices.Compact(slices.Sorted(slices.Values(slices.Concat(names(was), names(is))))) {
		if was[name] == is[name] {
			continue
		}
		changed[name] = is[name]
		if warning := p.Space.WarningIn(next, name); warning != "" {
			p.warnings = append(p.warnings, warning)
		}
		shown := fmt.Sprintf("%s (was %s)", cmp.Or(retention.Shown(name, is[name]), "unset"), cmp.Or(retention.Shown(name, was[name]), "unset"))
		p.note(configfile.Change, kindSetting, name, []string{shown})
		if strings.HasPrefix(name, "retention.") || name == "collect.untagged" {
			p.warn("this changes what the cluster deletes by itself, or when: %s", name)
		}
	}
	if len(changed) == 0 {
		return
	}
	p.in.Refuse(pathOf(kindSetting), p.Space.CheckTogether(next))
	all := &configfile.ConfigChange{Action: configfile.Change, Kind: "settings"}
	p.steps[stageSettings] = []step{{all, func(ctx context.Context) error { return p.writeSettings(ctx, changed) }}}
}

func (d *dumper) dumpSettings() {
	d.file.Settings = d.Space.SetIn(d.settings)
	for name, value := range d.file.Settings {
		d.file.Settings[name] = retention.Shown(name, value)
	}
}

func (p *plan) writeSettings(ctx context.Context, changed map[string]string) error {
	if err := p.CheckAudit(); err != nil {
		return err
	}
	err := p.Store.ChangeSettings(ctx, func(s *proto.Settings) {
		for name, value := range changed {
			_ = p.Space.Edit(s, name, value) // The value was read before.
		}
	})
	for _, name := range names(changed) {
		p.RecordChange(ctx, "settings change", name, retention.Shown(name, changed[name]), err)
	}
	return err
}

func policyText(rules *proto.Policy) configfile.Rules {
	if len(rules.GetText()) == 0 {
		return configfile.Rules(policy.Format(rules))
	}
	return configfile.Rules(policy.StoredText(rules.GetText()))
}

// warnOfRetention is for rules that delete otherwise than before.
func (p *plan) warnOfRetention(where string, rules *proto.Policy) {
	p.warn("retention or immutable tags change in %s: the retention plan shows what the rules will delete after their notice", where)
	for _, doubt := range policy.DoubtRetentionTimes(rules) {
		p.warn("in %s, "+doubt, where)
	}
}

// wantedPolicy returns the old policy itself if the files have none, and no account leaves it.
func (p *plan) wantedPolicy(at configfile.Path, old *proto.Policy) (*proto.Policy, error) {
	if p.in.Policy == "" {
		return policy.WithoutSubjects(old, p.losesRules)
	}
	next, err := p.parseRules(at, p.in.Policy)
	if err != nil {
		return nil, err
	}
	p.claimPolicy(at)
	if merged := p.mergeRules(at, old, next); merged != nil {
		p.in.Policy = configfile.Rules(policy.Format(merged))
		if next, err = policy.Parse([]byte(p.in.Policy)); err != nil {
			return nil, err
		}
	}
	if next, err = policy.WithoutSubjects(next, p.losesRules); err != nil {
		return nil, err
	}
	return policy.WithoutNewGrants(next, old, p.isRemoved) // A namesake keeps the rules that somebody has given it.
}

// planPolicy leaves a policy with the same rules alone, and so its comments. Only those of the default policy are nobody's.
func (p *plan) planPolicy() {
	at, old := configfile.Path{kindPolicy}, p.old.policy
	next, err := p.wantedPolicy(at, old)
	if p.in.Refuse(at, err) || next == old {
		return
	}
	details := strings.FieldsFunc(policy.Diff(old, next), func(r rune) bool { return r == '\n' })
	if len(details) == 0 {
		text, _ := policyText(old).Block()
		if (old.GetRevision() > 0 || text == string(p.in.Policy)) && !decidesGates(old, next) {
			return
		}
		details = []string{"its text, but not what it does"}
	}
	p.next.policy = next
	p.allows(at, &proto.Command{Body: &proto.Command_PutPolicy{PutPolicy: &proto.PutPolicy{Policy: next}}})
	p.warnings = append(p.warnings, policy.DoubtDropped("the policy", old, next)...)
	if deletesOtherwise(old, next) {
		p.warnOfRetention("the policy", next)
	}
	if policy.Compile(next).AnyRight(policy.Subject{}) && !policy.Compile(old).AnyRight(policy.Subject{}) {
		p.warnings = append(p.warnings, "the policy grants permissions to clients that have not logged in")
	}
	p.steps[stagePolicy] = []step{{p.put(true, kindPolicy, "", details), func(ctx context.Context) error {
		// The plan has checked what all steps leave together.
		_, err := p.SetPolicy(ctx, access.NewPolicy{Text: string(next.GetText()), Revision: new(old.GetRevision()), StopImages: true, Force: true})
		return err
	}}}
}

// deletesOtherwise reports whether retention may delete something else by the next rules.
func deletesOtherwise(old, next *proto.Policy) bool {
	return len(old.GetRetention())+len(next.GetRetention()) > 0 && !policy.SameRetention(old, next)
}
