package web

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/gateway/api/projects"
	"github.com/atollregistry/atoll/gateway/api/webhooks"
)

// projectForm is a form of a project's page that was sent.
type projectForm struct {
	*Pages
	r *http.Request
	// do is the form's button.
	project, do string
}

func (p *Pages) changeProject(w http.ResponseWriter, r *http.Request) error {
	name := r.URL.Query().Get("name")
	act := projectForm.run
	if do := r.PostFormValue("preview"); do != "" { // This button names the one whose effect it shows.
		r.PostForm.Set("do", do)
		act = projectForm.preview
	}
	result, err := act(projectForm{p, r, name, r.PostFormValue("do")})
	if err != nil {
		return err
	}
	p.finish(w, r, name, result)
	return nil
}

func (f projectForm) run() (outcome, error) {
	confirmed := projects.OwnerConfirmation{WithoutOwner: formText(f.r, "without-owner") == "true"}
	member := projects.Member{Subject: formText(f.r, "who"), Role: formText(f.r, "role")}
	switch f.do {
	case "member-add":
		member.Subject = subjectOf(f.r)
		fallthrough
	case "member-role":
		return f.editProject(projects.PutMember, projects.PutMemberInput{Name: f.project, OwnerConfirmation: confirmed, Body: member})
	case "member-remove", "member-leave":
		in := projects.RemoveMemberInput{Name: f.project, OwnerConfirmation: confirmed, Subject: member.Subject}
		return f.editProject(projects.RemoveMember, in)
	case "project-save", "rules-save", "immutable-add", "retention-add", "gate-save", "rule-remove":
		change, err := f.change()
		if err != nil {
			return outcome{}, err
		}
		return f.editProject(projects.ChangeProject, projects.ChangeProjectInput{Name: f.project, Body: change})
	case "robot-add", "robot-secret", "robot-disable", "robot-enable", "robot-remove":
		return f.changeRobot()
	case "save": // as in the template "webhookSettings"
		return outcome{done: "webhook-save"}, f.addWebhook()
	case "project-ask":
		asked := outcome{Removal: &projects.ProjectRemoval{}}
		in := projects.RemoveProjectInput{Name: f.project, DryRun: true}
		return asked, f.Pages.call(f.r, projects.RemoveProject, in, asked.Removal)
	case "project-remove":
		in := projects.RemoveProjectInput{Name: f.project, Confirm: formText(f.r, "confirm")}
		return outcome{done: f.do, gone: true}, f.Pages.call(f.r, projects.RemoveProject, in, nil)
	}
	return outcome{}, errForm
}

// editProject asks a route that answers with the project.
func (f projectForm) editProject[In any](op api.Op[In, projects.ProjectAnswer], in In) (outcome, error) {
	changed, err := f.Pages.fetch(f.r, op, in)
	if err != nil {
		return outcome{}, err
	}
	// Who has given up their last permission gets the name alone.
	return outcome{done: f.do, gone: changed.Project.Visibility == "", Warnings: changed.Warnings}, nil
}

// change reads a form that changes settings or rules. Those that could undo somebody else's change have the revision.
func (f projectForm) change() (c projects.ProjectChange, err error) {
	if c.Revision, err = number(f.r, "revision", 64); err != nil {
		return c, err
	}
	replaced, err := number(f.r, "replaces", 16)
	if err != nil {
		return c, err
	}
	c.StopImages = formText(f.r, "stop-images") != ""
	switch f.do {
	case "project-save":
		c.ProjectSettings, err = projectSettings(f.r)
	case "rules-save":
		c.Rules = new(strings.ReplaceAll(f.r.PostFormValue("text"), "\r\n", "\n"))
	case "immutable-add":
		c.AddImmutable = &projects.ImmutableEntry{Repositories: words(formText(f.r, "repositories")), Tags: tagPatterns(formText(f.r, "tags"))}
		c.RemoveImmutable = int(replaced)
	case "retention-add":
		c.AddRetention, err = retentionEntry(f.r)
		c.RemoveRetention = int(replaced)
	case "gate-save":
		c.EntryChange, err = gateChange(f.r)
	case "rule-remove":
		immutable, immutableErr := number(f.r, "immutable", 16)
		retention, retentionErr := number(f.r, "retention", 16)
		gate, gateErr := number(f.r, "gate", 16)
		c.EntryChange = projects.EntryChange{RemoveImmutable: int(immutable), RemoveRetention: int(retention), RemoveGate: int(gate)}
		err = cmp.Or(immutableErr, retentionErr, gateErr)
	}
	return c, err
}

func retentionEntry(r *http.Request) (*projects.RetentionEntry, error) {
	newest, err := number(r, "newest", 31)
	days := func(name string) string {
		n, fault := number(r, name, 31)
		if err = cmp.Or(err, fault); n == 0 {
			return ""
		}
		return fmt.Sprintf("%dd", n)
	}
	e := &projects.RetentionEntry{
		Repositories: words(formText(r, "repositories")), Newest: uint32(newest), Tags: tagPatterns(formText(r, "tags")),
		PushedWithin: days("pushed"), PulledWithin: days("pulled"), UntaggedAfter: days("untagged"),
	}
	if err == nil && !e.KeepsTags() && e.UntaggedAfter == "" {
		err = &api.Error{Status: http.StatusBadRequest, Message: "Say which tags the rule keeps, or when it deletes untagged images."}
	}
	return e, err
}

// number reads a field that has a whole number of so many bits, or is empty for 0.
func number(r *http.Request, name string, bits int) (uint64, error) {
	n, err := strconv.ParseUint(cmp.Or(formText(r, name), "0"), 10, bits)
	switch {
	case errors.Is(err, strconv.ErrRange):
		return 0, &api.Error{Status: http.StatusBadRequest, Message: fmt.Sprintf("%.40q is too large: write a smaller number", formText(r, name))}
	case err != nil:
		return 0, &api.Error{Status: http.StatusBadRequest, Message: fmt.Sprintf("%.40q is not a count: write a whole number, like 10", formText(r, name))}
	}
	return n, nil
}

// tagPatterns is words for patterns of tags. A range of versions has spaces, and only a space ends a regular expression.
func tagPatterns(text string) []string {
	patterns := []string{}
	for part := range strings.SplitSeq(text, ", ") {
		words := strings.Fields(part)
		if strings.HasPrefix(strings.TrimSpace(part), "semver:") {
			words = []string{strings.TrimSpace(part)}
		}
		for _, word := range words {
			if strings.Contains(word, "regex:") { // The API judges the commas within.
				patterns = append(patterns, strings.Trim(word, ","))
			} else {
				patterns = append(patterns, strings.Split(word, ",")...)
			}
		}
	}
	return slices.DeleteFunc(patterns, func(pattern string) bool { return pattern == "" })
}

// ownName returns the name of a new robot or webhook: PROJECT+NAME, whether or not the first part was typed.
func (f projectForm) ownName() string {
	return f.project + "+" + strings.TrimPrefix(formText(f.r, "name"), f.project+"+")
}

// rightsOfRoles are the permissions by which a robot does what a member with a role does.
var rightsOfRoles = map[string][]string{"reader": {"pull"}, "developer": {"push"}, "maintainer": {"push", "delete"}, "owner": {"admin"}}

func (f projectForm) changeRobot() (outcome, error) {
	name := formText(f.r, "robot")
	change := access.AccountChange{Kind: access.KindRobot}
	switch f.do {
	case "robot-add":
		return f.addRobot()
	case "robot-secret":
		change.Rotate = &access.Rotation{Keep: hours(formText(f.r, "keep"))}
	case "robot-disable", "robot-enable":
		change.Disabled = new(f.do == "robot-disable")
	case "robot-remove":
		robot := access.OfAccount{Name: name, Kind: access.KindRobot}
		return outcome{done: f.do}, f.Pages.call(f.r, access.RemoveAccount, robot, nil)
	}
	var changed access.AccountAnswer
	err := f.Pages.call(f.r, access.ChangeAccount, access.ChangeAccountInput{Name: name, Body: change}, &changed)
	return outcome{done: f.do, Login: robotLoginOf(f.r, changed), Warnings: changed.Warnings}, err
}

func (f projectForm) addRobot() (outcome, error) {
	if err := checkRobotName(formText(f.r, "name")); err != nil {
		return outcome{}, err
	}
	rights := rightsOfRoles[formText(f.r, "role")]
	rules := []access.AccountRule{{Repositories: []string{f.project + "/**"}, Rights: rights}}
	if formText(f.r, "shared") != "" { // Outside its project, this gives a robot only what every user may pull.
		rules = append(rules, access.AccountRule{Repositories: []string{"**"}, Rights: []string{"pull"}})
	}
	robot := access.NewAccount{
		Name: f.ownName(), Kind: access.KindRobot, Project: f.project, Rules: rules,
		Description: formText(f.r, "description"), TTL: hours(formText(f.r, "ttl")),
	}
	var created access.AccountAnswer
	err := f.Pages.call(f.r, access.CreateAccount, api.WithBody(robot), &created)
	return outcome{done: f.do, Login: robotLoginOf(f.r, created), Warnings: created.Warnings}, err
}

func (f projectForm) addWebhook() error {
	settings, err := webhookSettings(f.r)
	if err != nil {
		return err
	}
	return f.Pages.call(f.r, webhooks.AddWebhook, api.WithBody(webhooks.NewWebhook{Name: f.ownName(), WebhookSettings: settings}), nil)
}
