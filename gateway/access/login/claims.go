package login

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// Settings of an issuer that name a claim.
const (
	requiredSetting = "required-claim"
	usernameSetting = "username-claim"
	groupsSetting   = "groups-claim"
)

// maxClaimNamesBytes bounds the list of a token's claims in the status and the log.
const maxClaimNamesBytes = 300

// findClaim returns a claim; nil if there is none. A dot in the name leads into an object, as in realm_access.roles, unless a claim has
// the dot in its own name, as URLs do.
func findClaim(claims map[string]any, name string) any {
	if claim := claims[name]; claim != nil {
		return claim
	}
	for dot := strings.LastIndexByte(name, '.'); dot >= 0; dot = strings.LastIndexByte(name[:dot], '.') {
		if inner, is := claims[name[:dot]].(map[string]any); is {
			if claim := findClaim(inner, name[dot+1:]); claim != nil {
				return claim
			}
		}
	}
	return nil
}

// identify derives the subject from the claims of a verified token. Its errors are meant for the person.
func (i *issuer) identify(claims map[string]any) (who external, err error) {
	if required, value, _ := strings.Cut(i.RequiredClaim, "="); required != "" {
		claim := i.expect(claims, requiredSetting, required)
		if claim == nil {
			return who, fmt.Errorf("the token has no claim %q, which this registry requires", required)
		}
		if !claimHas(claim, value) {
			return who, fmt.Errorf("claim %q does not have the value that this registry requires", required)
		}
	}
	claim := i.expect(claims, usernameSetting, i.UsernameClaim)
	name, _ := claim.(string)
	if name == "" {
		if claim != nil {
			i.report(usernameSetting, true, "the claim %q of a token is not a name: correct %s", i.UsernameClaim, usernameSetting)
		}
		return who, fmt.Errorf("claim %q has no name, or is missing from the token", i.UsernameClaim)
	}
	if verified, found := claims["email_verified"]; i.UsernameClaim == "email" && found && !claimIsTrue(verified) {
		return who, errors.New("the address is not verified")
	}
	groups, remark := i.groupsIn(claims, name)
	if who.subject, err = outsider(i.Prefix, name, groups); err != nil {
		return who, fmt.Errorf("claim %q: %w", i.UsernameClaim, err)
	}
	who.remark = remark
	return who, nil
}

// groupsIn returns the groups in the claims of a user, and why some may be missing. The user gets in without those: many issuers leave
// the claim out for somebody who is in no group.
func (i *issuer) groupsIn(claims map[string]any, user string) (groups []string, remark string) {
	if i.GroupsClaim == "" {
		return nil, ""
	}
	if omitsClaim(claims, i.GroupsClaim) {
		i.report("omitted", true, "the groups of %.100q were left out of the token, as Entra does above 200: have it send only the groups "+
			"that are assigned to the application, or use app roles with '%s: roles'", user, groupsSetting)
		return nil, fmt.Sprintf("none of your groups count, because %s left them out of your token: you are in too many", i.Name)
	}
	claim := i.expect(claims, groupsSetting, i.GroupsClaim)
	if claim == nil {
		return nil, fmt.Sprintf("no groups count, because your token from %s has no claim %q", i.Name, i.GroupsClaim)
	}
	listed, several := claim.([]any)
	if !several {
		listed = []any{claim}
	}
	for _, group := range listed {
		if text, is := group.(string); is {
			groups = append(groups, text)
		}
	}
	if len(groups) < len(listed) {
		i.report("malformed", true, "the claim %q of %.100q is not a list of names: correct %s, where dots lead into objects", i.GroupsClaim, user, groupsSetting)
		remark = fmt.Sprintf("groups may be missing, because the claim %q of your token from %s is not a list of names", i.GroupsClaim, i.Name)
	}
	return groups, remark
}

// omitsClaim reports whether a token has a marker in place of a claim: a pointer to another source (OpenID Connect Core, section 5.6.2),
// which Entra uses for too many groups, or Entra's hasgroups.
func omitsClaim(claims map[string]any, name string) bool {
	elsewhere, _ := claims["_claim_names"].(map[string]any)
	return findClaim(claims, name) == nil && (elsewhere[name] != nil || name == "groups" && claimIsTrue(claims["hasgroups"]))
}

func claimIsTrue(claim any) bool { return claim == any(true) || claim == any("true") }

// expect returns the claim that a setting names, and tells the operator if it is missing. That is a problem only until some token has
// had it, since then the setting is right. A required claim is there to keep strangers out, who must not be able to raise an alarm.
func (i *issuer) expect(claims map[string]any, setting, name string) any {
	if claim := findClaim(claims, name); claim != nil {
		if _, known := i.shown.LoadOrStore(setting, true); !known {
			i.findings.soften(setting)
		}
		return claim
	}
	_, shown := i.shown.Load(setting)
	i.report(setting, !shown && setting != requiredSetting, "a token has no claim %q: correct %s, or have the issuer send the claim; the token has %.*q",
		name, setting, maxClaimNamesBytes, strings.Join(slices.Sorted(maps.Keys(claims)), " "))
	return nil
}

func (i *issuer) report(kind string, problem bool, format string, args ...any) {
	i.findings.add(i.log, kind, "issuer "+i.URL+" (auth.issuers): "+fmt.Sprintf(format, args...), problem)
}

// claimHas reports whether a claim is the text, or a list that contains it.
func claimHas(claim any, text string) bool {
	list, is := claim.([]any)
	return claim == any(text) || is && slices.Contains(list, any(text))
}

// claimTime returns the zero time for a claim that is no number.
func claimTime(claims map[string]any, name string) time.Time {
	if seconds, found := claims[name].(float64); found {
		return time.Unix(int64(seconds), 0)
	}
	return time.Time{}
}
