package harbor

import (
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/atollregistry/atoll/gateway/api/configfile"
	"github.com/atollregistry/atoll/gateway/api/gates"
	"github.com/atollregistry/atoll/metadata/gate"
	"github.com/atollregistry/atoll/proto"
)

// signatureChecks has the tool whose signature each of Harbor's settings asks for.
var signatureChecks = map[string]string{"enable_content_trust_cosign": "cosign", "enable_content_trust": "notation"}

// gates returns one for each check by which Harbor refuses pulls from a project.
func (t *translation) gates(p project) (made []*proto.Gate) {
	everywhere := []string{p.Name + "/**"}
	if p.isOn("prevent_vul") {
		made = append(made, &proto.Gate{Repositories: everywhere, Vulnerabilities: limitOf(p.Metadata["severity"]), Enforce: true})
		t.note(p.about(), "its gate for vulnerabilities admits nothing until the cluster has advisories, and no chart or model without an exception. "+
			"Unlike Harbor, it goes on serving an image that it has admitted when a new advisory appears")
	}
	for _, key := range sortedKeys(signatureChecks) {
		if !p.isOn(key) {
			continue
		}
		tool := signatureChecks[key]
		signers := t.signers(p, tool)
		made = append(made, &proto.Gate{Repositories: everywhere, SignedBy: signers, Enforce: true})
		if tool == "notation" && t.client.info.isBefore(sinceNotation) { // Without a gate, unsigned images would be open.
			t.note(p.about(), "Harbor asks for signatures of Notary v1 (Docker Content Trust), which stay behind, so its gate refuses every pull: "+
				"sign its images again with cosign or Notation, and add the signer %s, or name others with --signed-by",
				strings.Join(signers, " or "))
			t.cautions = append(t.cautions, t.notes[len(t.notes)-1])
			continue
		}
		t.note(p.about(), "Harbor takes any signature of %s, but a gate verifies it: add the signer %s with 'atoll security signer add', or name others with --signed-by",
			tool, strings.Join(signers, " or "))
	}
	return made
}

// limitOf returns the findings that Harbor refuses at a severity. It ranks those without one lowest.
func limitOf(severity string) *proto.VulnerabilityLimit {
	severity = strings.ToLower(severity)
	if slices.Contains([]string{"low", "medium", "high", "critical"}, severity) {
		return &proto.VulnerabilityLimit{Severity: severity, IgnoreUnrated: true}
	}
	return &proto.VulnerabilityLimit{Severity: "low"}
}

// signers returns those of whom one must have signed a project's images with a tool.
func (t *translation) signers(p project, tool string) []string {
	for _, scope := range []string{p.Name + "/" + tool, p.Name, ""} {
		if names := t.SignedBy[scope]; len(names) > 0 {
			return slices.Compact(slices.Sorted(slices.Values(names)))
		}
	}
	return []string{plainName(tool + "-" + p.Name)}
}

// The reasons of exceptions.
const (
	byProjectList = "on the project's CVE allowlist in Harbor"
	bySystemList  = "on Harbor's system CVE allowlist"
)

// exceptions returns one for each CVE on the allowlist that counts in a project.
func (t *translation) exceptions(p project) (made map[string]configfile.Exception) {
	list, exception := p.Allowlist, configfile.Exception{Reason: byProjectList}
	if !inside(p.Metadata)("reuse_sys_cve_allowlist") || p.isOn("reuse_sys_cve_allowlist") {
		list, exception.Reason = t.allowlist, bySystemList
	}
	if !p.isOn("prevent_vul") || len(list.Items) == 0 {
		return nil
	}
	if list.Expires != nil {
		exception.Expires = time.Unix(*list.Expires, 0).UTC().Format(time.RFC3339)
	}
	switch {
	case list.Expires == nil || *list.Expires > t.now.Add(gates.MaxException).Unix():
		t.note(p.about(), "the exceptions for its CVE allowlist end after a year, which 'atoll status' announces")
	case *list.Expires <= t.now.Unix():
		t.note(p.about(), "its CVE allowlist has expired, and is left out")
		return nil
	}
	for _, item := range list.Items {
		switch {
		case !vulnerabilityID.MatchString(item.ID):
			t.note(p.about(), "%q on its CVE allowlist is no id, and is left out", item.ID)
		case len(made) == gate.MaxProjectRulings || t.excepted == gate.MaxRulings:
			t.unexcepted[p.Name] = append(t.unexcepted[p.Name], item.ID)
		default:
			t.excepted++
			put(&made, item.ID, exception)
		}
	}
	if rest := t.unexcepted[p.Name]; len(rest) > 0 {
		t.note(p.about(), "projects have no room for more exceptions, so add these as an operator with 'atoll gate except': %s", strings.Join(rest, ", "))
	}
	return made
}

var vulnerabilityID = regexp.MustCompile(`^[!-~]{1,128}$`)
