package access

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/gateway/api/errcode"
	"github.com/atollregistry/atoll/gateway/api/inprocess"
	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/gateway/upstream"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	atoll "github.com/atollregistry/atoll/proto"
)

// whyTrial is the answer to a question while its requests are tried.
type whyTrial struct {
	access.WhyAnswer
	// digest is that of the manifest which a pull would get.
	digest string
}

func (o *Access) why(ctx context.Context, a *api.API, question access.WhyQuestion) (*access.WhyAnswer, error) {
	name, err := a.ResolveName(ctx, o.Store, question.Image, reference.ToLook)
	if err != nil {
		return nil, err
	}
	image, err := name.Image()
	if err != nil {
		return nil, err
	}
	if question.Push { // A push moves a tag, whatever the digest is.
		image.Digest = ""
	}
	target := cmp.Or(image.Digest, image.Tag, "latest")
	answer := &whyTrial{Image: image.Repository + ":" + target, Notes: name.Warnings}
	if image.Digest != "" {
		answer.Image = image.Repository + "@" + target
	}
	who, err := o.identityFor(ctx, a, question.Account, name, answer)
	if err != nil || answer.Reason != "" {
		return &answer.WhyAnswer, err
	}
	method := http.MethodGet
	if question.Push {
		method = http.MethodPut
	}
	if err := o.try(ctx, who, method, image.Repository, target, answer); err != nil {
		return nil, err
	}
	if answer.Allowed && !question.Push {
		if err := o.tryParts(ctx, who, image.Repository, answer); err != nil {
			return nil, err
		}
	}
	return &answer.WhyAnswer, o.noteWhoseName(ctx, a, image.Repository, answer)
}

// try has the registry answer a trial of a request for a manifest.
func (o *Access) try(
	ctx context.Context, who login.Identity, method, repository, target string, answer *whyTrial,
) error {
	request, err := http.NewRequestWithContext(ctx, method, inprocess.URL+"/v2/"+repository+"/manifests/"+target, nil)
	if err != nil {
		return err
	}
	response, err := inprocess.Transport{Handler: o.Gateway, Who: who, Trial: true}.RoundTrip(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	return answer.read(response)
}

// tryParts goes on as clients do with an index: it tries each part by its digest, until one is refused. It fetches none from an upstream,
// since that would use up the upstream's quota.
func (o *Access) tryParts(ctx context.Context, who login.Identity, repository string, answer *whyTrial) error {
	parts, err := o.Store.PartsOf(ctx, repository, answer.digest, metadata.MaxRulingParts)
	if metadata.IsAbsent(err) { // A frozen cache passes images on without keeping them.
		return nil
	}
	for i := 0; i < len(parts) && err == nil && answer.Allowed; i++ {
		if _, absent := o.Store.Manifest(ctx, repository, parts[i]); metadata.IsAbsent(absent) && !o.isBanned(parts[i]) {
			continue
		}
		var part whyTrial
		if err = o.try(ctx, who, http.MethodGet, repository, parts[i], &part); err == nil && !part.Allowed {
			answer.Allowed = false
			answer.Reason = fmt.Sprintf("the index is served, but not its part %s: %s", parts[i], part.Reason)
		}
	}
	return err
}

func (o *Access) isBanned(digest string) bool {
	return slices.ContainsFunc(o.Store.LocalRulings().All(), func(r *atoll.Ruling) bool { return r.GetBan() && r.GetDigest() == digest })
}

// noteWhoseName tells those who may pull a name whether the cluster or an upstream has it.
func (o *Access) noteWhoseName(ctx context.Context, a *api.API, repository string, answer *whyTrial) error {
	if !answer.Allowed && !a.Operates(ctx) && !o.Store.LocalPolicy().Rights(api.CallerOf(ctx).Subject, repository).Has(policy.Pull) {
		return nil
	}
	whose, err := upstream.WhoseName(ctx, o.Store, repository)
	if whose != "" {
		answer.Notes = append(answer.Notes, whose)
	}
	return err
}

// identityFor returns the login that an account would have, or the caller's without one. It sets the answer's reason if there is none.
func (o *Access) identityFor(
	ctx context.Context, a *api.API, account string, image api.ResolvedName, answer *whyTrial,
) (login.Identity, error) {
	caller := api.CallerOf(ctx)
	if err := o.Store.CatchUpForNames(ctx); err != nil {
		return caller, err
	}
	subject := o.Store.LocalSubjectName(account)
	answer.Subject = cmp.Or(subject, caller.Name(), "anonymous")
	switch {
	case a.Open():
		answer.Notes = append(answer.Notes, "nobody logs in here (auth.enabled is false), so permissions don't apply")
		return caller, nil
	case account == "" && caller.Method == login.MethodOperator:
		answer.Notes = append(answer.Notes, "permissions don't apply on a node's socket: name an account to check them too")
		return caller, nil
	case account == "" || subject == caller.Name():
		return caller, nil
	case subject == "anonymous":
		return login.Identity{Method: login.MethodNone}, nil
	}
	kind, name, _ := strings.Cut(subject, ":")
	record, err := o.accountsFor(ctx, a).accounts().Account(ctx, name)
	isManaged := err == nil && metadata.SubjectOf(record).String() == subject
	if !isManaged && !a.Operates(ctx) {
		return caller, api.Denied("you can ask only about yourself and the robots that you manage: leave the account out, or ask an operator")
	}
	if kind != access.KindUser && kind != access.KindRobot {
		return caller, api.Invalid("%.80s makes no requests: name a user or a robot; 'atoll policy check' takes groups too", subject)
	}
	var groups []string
	if last, err := o.Store.LocalLastLogin(o.outsiders().subject(name).Compared()); err == nil && !isManaged {
		groups = last.GetGroups()
	}
	check, err := o.checkSubject(ctx, subject, image, groups)
	switch {
	case err != nil:
		return caller, err
	case check.Account == "" && (kind == access.KindRobot || !o.outsiders().canBeUser(name)):
		return caller, noAccount(kind, name)
	case check.Account == "":
		answer.Reason = o.whyLineIsIgnored(name)
	case check.Account == "disabled":
		answer.Reason = fmt.Sprintf("the account is disabled: 'atoll %s enable %s' lets it log in again", kind, name)
	case check.who.Kind == policy.Robot && !slices.ContainsFunc(record.GetSecrets(), o.isValid):
		answer.Reason = fmt.Sprintf("the robot has no secret that is valid: 'atoll robot rotate %s' makes one", name)
	}
	return login.Identity{Subject: check.who, Method: login.MethodPassword, Presented: true}, nil
}

func (o *Access) isValid(secret *atoll.AccountSecret) bool {
	return secret.GetExpiresUnixMs() == 0 || secret.GetExpiresUnixMs() > o.Now().UnixMilli()
}

// read takes the verdict from the registry's answer to a trial.
func (w *whyTrial) read(response *http.Response) error {
	for _, warning := range response.Header.Values("Warning") {
		text, _ := strconv.Unquote(strings.TrimPrefix(warning, "299 - ")) // The gateway has quoted it.
		w.Notes = append(w.Notes, text)
	}
	w.digest = response.Header.Get("Docker-Content-Digest")
	if w.Allowed = response.StatusCode == http.StatusNoContent; w.Allowed {
		return nil
	}
	var refusal struct{ Errors []errcode.Entry }
	if err := json.NewDecoder(response.Body).Decode(&refusal); err != nil || len(refusal.Errors) == 0 {
		return fmt.Errorf("the registry has answered %s without a reason", response.Status)
	}
	w.Reason = refusal.Errors[0].Message
	return nil
}
