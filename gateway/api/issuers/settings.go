package issuers

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/transfer/outbound"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

const (
	maxLoginLife = 24 * time.Hour
	maxRequired  = 100
	// pipelineLoginLife lets a job log in, build for an hour, and push. GitHub's tokens last five minutes.
	pipelineLoginLife = 2 * time.Hour
)

// publicServices give tokens to anybody, for any audience. They are the default for their kind.
var publicServices = map[string]string{login.GitHub: "https://token.actions.githubusercontent.com", login.GitLab: "https://gitlab.com"}

// IssuerSettings say which tokens count, and where their keys come from. In a change, what is left out stays.
type IssuerSettings struct {
	Kind      string   `json:"kind,omitempty" enum:"kubernetes,github,gitlab"`
	Audience  string   `json:"audience,omitempty" maxLength:"255" doc:"What tokens must be for, usually the registry's host."`
	Require   []string `json:"require,omitzero" required:"false" doc:"Each is CLAIM=VALUE. A token needs one of the values of each claim."`
	LoginLife string   `json:"login_life,omitempty" doc:"A token counts for at least so long from when it was issued, like 1h. By default 2h for a new issuer of pipelines, and else 0."`
	Keys      string   `json:"keys,omitempty" doc:"Fixed public keys, as the text of a JSON Web Key Set."`
	URL       string   `json:"url,omitempty" maxLength:"1000" doc:"Instead of fixed keys, the API server or the issuer to fetch them from."`
	CA        string   `json:"ca,omitempty" doc:"The CA of that server, in PEM. By default those of the system."`
	Token     string   `json:"token,omitempty" doc:"A bearer token for that server. It is never shown, and does not move to another URL."`
}

// SettingsOf returns those of a record, which may be nil.
func SettingsOf(record *proto.Issuer) IssuerSettings {
	s := IssuerSettings{
		Kind: record.GetKind(), Audience: record.GetAudience(), Require: record.GetRequired(),
		URL: record.GetUrl(), CA: record.GetCa(), Token: record.GetToken(),
	}
	if defaultLoginLife(s.Kind, nil) > 0 {
		s.LoginLife = "0"
	}
	if record.GetLoginLifeMs() > 0 {
		s.LoginLife = policy.FormatAge(time.Duration(record.GetLoginLifeMs()) * time.Millisecond)
	}
	if record != nil && s.URL == "" {
		s.Keys = formatKeys(record.GetKeys())
	}
	return s
}

// Over fills in what a change leaves out.
func (s IssuerSettings) Over(old IssuerSettings) IssuerSettings {
	s.Kind = cmp.Or(s.Kind, old.Kind)
	s.Audience = cmp.Or(s.Audience, old.Audience)
	s.LoginLife = cmp.Or(s.LoginLife, old.LoginLife)
	if s.Require == nil {
		s.Require = old.Require
	}
	if s.Keys == "" && s.URL == "" {
		s.Keys, s.URL = old.Keys, old.URL
	}
	if strings.TrimRight(s.URL, "/") == old.URL {
		s.CA = cmp.Or(s.CA, old.CA)
		s.Token = cmp.Or(s.Token, old.Token)
	}
	return s
}

// Record returns the issuer with these settings, to replace old, which may be nil. Until a URL answers, the old keys count
// if they can be its own.
func (s IssuerSettings) Record(name string, old *proto.Issuer) (next *proto.Issuer, err error) {
	next = &proto.Issuer{
		Name: name, Revision: old.GetRevision(), Kind: s.Kind, Audience: strings.TrimSpace(s.Audience),
		Required: slices.Compact(slices.Sorted(slices.Values(s.Require))),
		Url:      strings.TrimRight(s.URL, "/"), Ca: strings.TrimSpace(s.CA), Token: strings.TrimSpace(s.Token),
	}
	if next.GetUrl() == old.GetUrl() { // A token whose seal key is missing stays until a new one is given.
		next.Sealed = old.GetSealed()
	}
	if err := checkTerms(next); err != nil {
		return nil, err
	}
	life, err := policy.ParseAge(cmp.Or(s.LoginLife, "0"))
	if err != nil || life > maxLoginLife {
		return nil, fmt.Errorf("the login life %.40q is no time from 0 to 24h: write it like 30m", s.LoginLife)
	}
	if s.LoginLife == "" {
		life = defaultLoginLife(s.Kind, old)
	}
	next.LoginLifeMs = life.Milliseconds()
	if s.Keys != "" {
		if s.URL != "" || s.CA != "" || s.Token != "" {
			return nil, errors.New("fixed keys take no URL, CA or token: give either the keys or where to fetch them")
		}
		if service, exists := publicServices[s.Kind]; exists && len(s.Require) == 0 {
			return nil, fmt.Errorf("these keys may be those of %s, which issues tokens to anybody: require a claim like %s, "+
				"or iss=URL for a server of your own", strings.TrimPrefix(service, "https://"), login.ClaimToRequire(service))
		}
		next.Keys, err = ParseKeys(s.Keys)
		return next, err
	}
	if service, exists := publicServices[s.Kind]; exists && s.URL == "" && s.CA == "" && s.Token == "" {
		next.Url = service
	}
	if s.Kind == login.Kubernetes || old.GetUrl() == "" || old.GetUrl() == next.GetUrl() { // Other tokens must name the URL of their keys.
		next.Keys = old.GetKeys()
	}
	return next, checkSource(next)
}

// defaultLoginLife never lengthens the logins of a stored issuer, which may be nil.
func defaultLoginLife(kind string, old *proto.Issuer) time.Duration {
	switch {
	case kind != login.GitHub && kind != login.GitLab:
		return 0
	case old != nil:
		return min(pipelineLoginLife, time.Duration(old.GetLoginLifeMs())*time.Millisecond)
	}
	return pipelineLoginLife
}

func checkTerms(issuer *proto.Issuer) error {
	switch {
	case !slices.Contains([]string{login.Kubernetes, login.GitHub, login.GitLab}, issuer.GetKind()):
		return errors.New("the issuer has no kind: choose kubernetes, github or gitlab")
	case issuer.GetAudience() == "":
		return errors.New("the issuer has no audience, so tokens for other services would count: give the registry's host")
	case len(issuer.GetRequired()) > maxRequired:
		return fmt.Errorf("the issuer requires more than %d values of claims: leave some out", maxRequired)
	}
	for _, required := range issuer.GetRequired() {
		if claim, value, _ := strings.Cut(required, "="); claim == "" || value == "" || strings.Contains(claim, " ") {
			return fmt.Errorf("%.100q is no required claim: write CLAIM=VALUE", required)
		}
	}
	return nil
}

func checkSource(issuer *proto.Issuer) error {
	address, err := url.Parse(issuer.GetUrl())
	claim := login.ClaimToRequire(issuer.GetUrl())
	switch {
	case issuer.GetUrl() == "":
		return errors.New("the issuer has no keys: give them, or the URL to fetch them from")
	case err != nil || address.Hostname() == "" || address.User != nil || address.RawQuery != "" || address.Fragment != "":
		return errors.New("the issuer's URL is not valid: write it like https://api.example.net:6443, without a login")
	case claim != "" && len(issuer.GetRequired()) == 0:
		return fmt.Errorf("%s issues tokens to anybody, and names there can pass to strangers: require a claim like %s", strings.ToLower(address.Hostname()), claim)
	case strings.ContainsFunc(issuer.GetToken(), func(r rune) bool { return r <= ' ' || r > '~' }):
		return errors.New("the token has spaces or other characters that no token has: give the token alone")
	}
	return outbound.CheckCA(issuer.GetCa())
}
