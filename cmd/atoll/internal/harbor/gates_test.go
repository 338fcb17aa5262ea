package harbor

import (
	"testing"

	"github.com/atollregistry/atoll/cmd/atoll/internal/harbor/harbortest"
)

func TestChecksBecomeGates(t *testing.T) {
	s := harbortest.New(t)
	s.Set("/system/CVEAllowlist", "{items: [{cve_id: CVE-SYSTEM}], expires_at: 4102444800}")
	signedBy := map[string][]string{"pay/notation": {"pki"}}
	for project, want := range map[string][]string{
		`metadata: {prevent_vul: "true", severity: High}`:                               {"severity: high", "ignore-unrated: true", "mode: enforce", "CVE-SYSTEM:", "2100-01-01", "!CVE-OWN"},
		`metadata: {prevent_vul: "true", severity: none}`:                               {"severity: low", "!ignore-unrated: true"},
		`metadata: {prevent_vul: "true", reuse_sys_cve_allowlist: "false"}`:             {"CVE-OWN:", "!CVE-SYSTEM"},
		`metadata: {prevent_vul: "false", severity: high}`:                              {"!gates:", "!CVE-"},
		`metadata: {enable_content_trust_cosign: "true", enable_content_trust: "true"}`: {`signed-by: ["cosign-pay"]`, `signed-by: ["pki"]`, "atoll security signer add"},
	} {
		s.Set("/projects", "[{project_id: 9, name: pay, cve_allowlist: {items: [{cve_id: CVE-OWN}]}, "+project+"}]")
		expect(t, s, "admin", Options{SignedBy: signedBy}, want...)
	}
	s.Set("/projects", `[{project_id: 9, name: pay, metadata: {prevent_vul: "true"}}]`)
	s.Set("/system/CVEAllowlist", "{items: [{cve_id: CVE-SYSTEM}], expires_at: 1700000000}")
	expect(t, s, "admin", Options{}, "its CVE allowlist has expired", "!CVE-SYSTEM")
}
