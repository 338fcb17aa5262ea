package simtest

import (
	"fmt"
	"strconv"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/gateway/api/cluster/addresses"
	"github.com/atollregistry/atoll/gateway/api/cluster/backups"
	"github.com/atollregistry/atoll/gateway/api/cluster/entries"
	"github.com/atollregistry/atoll/gateway/api/cluster/freeze"
	"github.com/atollregistry/atoll/gateway/api/cluster/keys"
	"github.com/atollregistry/atoll/gateway/api/configfile"
	"github.com/atollregistry/atoll/gateway/api/contents"
	"github.com/atollregistry/atoll/gateway/api/gates"
	"github.com/atollregistry/atoll/gateway/api/packages"
	"github.com/atollregistry/atoll/gateway/api/projects"
	"github.com/atollregistry/atoll/gateway/api/retention"
	"github.com/atollregistry/atoll/gateway/api/signers"
	"github.com/atollregistry/atoll/gateway/api/tasks"
	"github.com/atollregistry/atoll/gateway/api/uploads"
	"github.com/atollregistry/atoll/gateway/api/vulnerabilities"
	"github.com/atollregistry/atoll/gateway/gatewaytest/signtest"
)

// A chore is a call that the ledger need not follow, since it must change nothing that the ledger has. All invariants still apply.
// An operator who is restoring a site does none.
func chore[In, Out any](weight int, op api.Op[In, Out], draw func(*step) In) kind {
	return kind{name: op.ID, weight: weight, routes: []string{op.ID}, take: func(s *step) {
		in := draw(s)
		if s.primary.restore == nil {
			c := s.operator(s.primary)
			s.tell("%s %s: %s", op.Request(in).Target(), c, told(s.request(c, op, in)()))
		}
	}}
}

// always is for a chore that has nothing to draw.
func always[In any](in In) func(*step) In { return func(*step) In { return in } }

var nothing = always(api.None{})

var upkeepKinds = []kind{
	chore(3, cluster.StartScrub, nothing),
	chore(2, cluster.Compact, nothing),
	chore(1, cluster.MeasureLinks, nothing),
	chore(1, cluster.RotateAuthority, nothing),
	chore(1, keys.RotateKeys, nothing),
	chore(1, cluster.HoldUpgrade, nothing),
	chore(1, cluster.ResumeUpgrade, nothing),
	chore(1, cluster.FinishUpgrade, nothing),
	chore(2, cluster.Collect, func(s *step) cluster.CollectInput { return cluster.CollectInput{DryRun: s.chance(30)} }),
	chore(3, cluster.CollectNow, func(s *step) cluster.CollectNowInput {
		return cluster.CollectNowInput{Spare: s.dice.oneOf("0s", "1m"), DryRun: s.chance(20)}
	}),
	chore(2, retention.RunRetention, func(s *step) retention.RunRetentionInput {
		return retention.RunRetentionInput{Forever: s.chance(50)}
	}),
	chore(3, cluster.ChangeRepair, func(s *step) cluster.ChangeRepairInput {
		return cluster.ChangeRepairInput{
			BytesPerSecond: s.dice.oneOf("auto", "1048576"), RebalancePaused: strconv.FormatBool(s.chance(30)),
		}
	}),
	chore(2, cluster.SetSetting, func(s *step) cluster.SetSettingInput {
		return s.dice.oneOf([]cluster.SetSettingInput{
			{Name: "redundancy", Value: "node"}, {Name: "redundancy", Value: "zone"},
			{Name: "retention.history", Value: "1m"}, {Name: "retention.history", Value: "soon"},
		}...)
	}),
	chore(1, cluster.UnsetSetting, func(s *step) cluster.OfSetting {
		return cluster.OfSetting{Name: s.dice.oneOf("redundancy", "retention.history")}
	}),
	chore(1, uploads.CancelUploads, func(s *step) uploads.CancelInput {
		return uploads.CancelInput{Repository: s.dice.oneOf(repositories...), Idle: "1s"}
	}),
	chore(2, backups.BackUpNow, nothing),
	{name: "freeze", weight: 2, take: (*step).freeze, routes: []string{freeze.FreezeCluster.ID, freeze.UnfreezeCluster.ID}},
	{name: "verify", weight: 2, take: (*step).verify, routes: []string{tasks.Verify.ID, tasks.EndTask.ID}},
	{
		name: "revoke a join token", weight: 1, take: (*step).revokeJoinToken,
		routes: []string{cluster.RevokeJoinToken.ID},
	},
}

// scratchProject has no images, and the ledger does not follow it.
const scratchProject = "green"

var settingKinds = []kind{
	chore(2, access.SetPolicy, func(s *step) api.Body[access.NewPolicy] {
		extra := fmt.Sprintf("quotas:\n  - {repositories: [%q], bytes: %dMiB}\n", s.dice.oneOf("red/**", "blue/**"), 4+s.IntN(60))
		return api.WithBody(access.NewPolicy{Text: sitePolicy + s.dice.oneOf("", extra, "rules: wrong"), DryRun: s.chance(30)})
	}),
	chore(2, configfile.ApplyConfiguration, func(s *step) api.Body[configfile.ApplyRequest] {
		text := fmt.Sprintf("projects:\n  %s:\n    visibility: %s\n", scratchProject, s.dice.oneOf("private", "internal", "secret"))
		return api.WithBody(configfile.ApplyRequest{Files: []configfile.ConfigSource{{Name: "site.yaml", Text: text}}, DryRun: s.chance(30), Unattended: s.chance(50)})
	}),
	chore(2, projects.AddProject, func(s *step) projects.AddProjectInput {
		return projects.AddProjectInput{DryRun: s.chance(30), Body: projects.NewProject{Name: scratchProject}}
	}),
	chore(2, projects.RemoveProject, func(s *step) projects.RemoveProjectInput {
		return projects.RemoveProjectInput{Name: scratchProject, DryRun: s.chance(30)}
	}),
	chore(1, retention.PreviewPolicyTags, always(retention.PreviewPolicyTagsInput{
		Body: retention.DraftPolicy{
			Text: `{rules: [], retention: [{repositories: ["**"], keep: {newest: 1}}]}`, Pattern: "**",
		},
	})),
	chore(1, access.Why, always(api.WithBody(access.WhyQuestion{Image: "red/app:1", Account: "anonymous", Push: true}))),
	chore(1, projects.PreviewTags, always(projects.PreviewTagsInput{Name: "red", Body: projects.DraftRules{Rules: "retention: [{keep: {newest: 1}}]"}})),
	chore(1, contents.DescribeRepository, func(s *step) contents.DescribeRepositoryInput {
		return contents.DescribeRepositoryInput{Repository: s.dice.oneOf(repositories...), Body: contents.DescriptionChange{Readme: new(s.name("# Text "))}}
	}),
	chore(1, gates.AddException, always(api.WithBody(gates.NewRuling{Repositories: "red/**", Reason: "it lifts no ban", TTLSeconds: 120}))),
	chore(2, signers.AddSigner, func(*step) api.Body[signers.NewSigner] {
		return api.WithBody(signers.NewSigner{Name: "release", Key: signtest.NewKey().PEM})
	}),
	chore(1, signers.ChangeSigner, func(s *step) signers.ChangeSignerInput {
		return signers.ChangeSignerInput{Name: "release", Body: signers.SignerSettings{Key: signtest.NewKey().PEM, DryRun: s.chance(30)}}
	}),
	chore(1, signers.RemoveSigner, always(signers.NamedSigner{Name: "release"})),
	{name: "log in and out", weight: 1, take: (*step).logInAndOut, routes: []string{access.BeginSession.ID, access.EndSession.ID}},
}

// undrawn has the routes that change something and that no step calls, each with the reason.
var undrawn = map[string]string{
	addresses.AddAddresses.ID:           "floating addresses need a kernel's interfaces, and jepsen has those",
	addresses.RemoveAddress.ID:          "the same",
	entries.RefuseEntry.ID:              "it needs a halted node, which is a violation here",
	cluster.Continue.ID:                 "it gives up the writes of a voter that is gone for good, and all voters return here",
	backups.AbandonRestore.ID:           "it gives up any part of a backup, so that nothing is left to judge",
	cluster.ReplaceRegistryCA.ID:        "the registry's certificate comes from files here",
	vulnerabilities.LoadAdvisories.ID:   "advisories need the lists of packages, which a child process reads on the real clock",
	vulnerabilities.UnloadAdvisories.ID: "the same",
	packages.RetryLayers.ID:             "the same",
	access.EndLogins.ID:                 "it is for users of a directory or of single sign-on, whose servers run on the real clock",
	access.CheckToken.ID:                "it changes nothing, and is a POST only to keep a token out of the URL",
}

func (s *step) verify() {
	c := s.operator(s.primary)
	task, err := s.world.call(c, tasks.Verify, tasks.VerifyInput{Rate: s.dice.oneOf[uint64](0, 1<<20)})
	if err == nil {
		s.sleep(s.between(0, 5*time.Second))
		err = s.request(c, tasks.EndTask, tasks.OfTask{ID: task.ID})()
	}
	s.tell("%s: %s", c, told(err))
}

func (s *step) revokeJoinToken() {
	c := s.operator(s.primary)
	token, err := s.world.call(c, cluster.CreateJoinToken, cluster.CreateJoinTokenInput{TTL: "1h", Uses: "1"})
	if err == nil {
		err = s.request(c, cluster.RevokeJoinToken, cluster.RevokeJoinTokenInput{ID: token.ID})()
	}
	s.tell("%s: %s", c, told(err))
}

// sessionIdle is the nodes' setting auth.session-idle.
const sessionIdle = 20 * time.Second

// leaveIdle uses a session once, which renews it, and then for too long not at all.
func (s *step) leaveIdle(session *login) {
	use := func() error { return s.request(caller{s.node(s.primary), session}, access.ListSessions, api.None{})() }
	s.sleep(sessionIdle / 2)
	s.tell("%s is used: %s", session.name, told(use()))
	s.sleep(2 * sessionIdle)
	if use() == nil {
		s.violate(withdrawnIsRefused, "%s has outlived its idle time", session.name)
	}
}

func (s *step) logInAndOut() {
	a := s.dice.oneOf(those(s.accounts, func(a *account) bool { return a.kind == access.KindUser })...)
	if a == nil {
		return
	}
	c := caller{s.node(s.primary), a.password()}
	v := s.viewOf(s.primary)
	begun, err := s.world.call(c, access.BeginSession, api.WithBody(access.BeginSessionRequest{Client: "laptop"}))
	if err == nil {
		v.judgeRight(c.login, v.isValid(c.login), a.name+" has logged in")
	}
	if err == nil && s.chance(50) {
		s.spawn(func() { s.leaveIdle(&login{name: a.name + "/session", user: a.name, secret: string(begun.Secret)}) })
		return
	}
	sessions, _ := s.world.call(c, access.ListSessions, api.None{}) // After a failure there are none to end.
	for _, session := range *sessions {
		err = s.request(c, access.EndSession, access.EndSessionInput{ID: session.ID})()
	}
	s.tell("%s: %s", c, told(err))
}
