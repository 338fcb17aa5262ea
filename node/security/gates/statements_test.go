package gates

import (
	"fmt"
	"testing"

	"github.com/atollregistry/atoll/gateway/api/gates"
	"github.com/atollregistry/atoll/metadata/gate"
	"github.com/atollregistry/atoll/metadata/policy"
)

func TestStatementsAreNamed(t *testing.T) {
	run(t, "by a check", requireClean, func(f *fixture) {
		check := func() string {
			manifest, err := f.Store.Manifest(f.Context(), app, f.image.Digest.String())
			f.Must(err)
			verdict, err := f.keeper.Check(f.Context(), app, manifest, true)
			f.Must(err)
			return fmt.Sprint(verdict.Gates[0].Statements)
		}
		finding := vulnerable.scan.Findings[0]
		finding.Statements = []gate.Statement{{
			Signer: "release", Revision: f.Store.LocalSigner("release").GetRevision(), Suppresses: true, Status: "fixed", Attestation: "sha256:1",
		}}
		f.set(f.image, facts{scan: gate.Scan{Findings: []gate.Finding{finding}}})
		f.expect(check(), cve+" in kelp passes by the OpenVEX statement fixed, which release has signed in sha256:1")
		f.set(f.image, vulnerable)
		f.expect(check(), "statement of release, which no longer applies")
	})
	run(t, "if their signer is unknown", requireClean, func(f *fixture) {
		const misspelt = `gates: [{repositories: ["prod/**"], vulnerabilities: {severity: high, statements-by: [release, nobody]}}]`
		const want = "[gate 1 of the policy has nobody in statements-by"
		next, err := policy.Parse([]byte("rules: []\n" + misspelt))
		f.Must(err)
		effects, err := f.keeper.Preview(f.Context(), gates.Change{Policy: next})
		f.Must(err)
		f.expect(fmt.Sprint(effects.Warnings()), want)
		f.SetPolicy(misspelt)
		_, notes, err := f.keeper.Problems(f.Context())
		f.Must(err)
		f.expect(fmt.Sprint(notes), want)
		effects, err = f.keeper.Preview(f.Context(), gates.Change{})
		f.Must(err)
		f.expect(fmt.Sprint(effects.Warnings()), "[]")
	})
}
