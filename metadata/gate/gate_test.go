package gate

import (
	"archive/tar"
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

const spdx = "https://spdx.dev/Document"

var now = time.UnixMilli(1_000_000_000)

func gateOf(t *testing.T, fields string) *policy.Gate {
	t.Helper()
	p, err := policy.Parse([]byte(`{rules: [], gates: [{repositories: ["prod/**"], mode: enforce, ` + fields + `}]}`))
	if err != nil {
		t.Fatal(err)
	}
	return policy.Compile(p).Gates("prod/app")[0]
}

// caseOf knows the signers release and other, both of revision 1.
func caseOf(rulings ...*proto.Ruling) *Case {
	signers := map[string]*proto.Signer{"release": {Revision: 1}, "other": {Revision: 1}}
	return &Case{Repository: "prod/app", Digest: "d", Signer: func(name string) *proto.Signer { return signers[name] }, Rulings: NewRulings(rulings), Now: now}
}

func proofs(signer string, revision uint64, predicateTypes ...string) (e Evidence) {
	for _, predicateType := range predicateTypes {
		e.Proofs = append(e.Proofs, &proto.Proof{Signer: signer, Revision: revision, PredicateType: predicateType})
	}
	return e
}

func found(severity, fix string) Evidence {
	return Evidence{Scans: []Scan{{Digest: "d", Findings: []Finding{{IDs: []string{"CVE-1", "GO-1"}, Severity: severity, Package: "openssl 1", Fix: fix}}}}}
}

func exception(edit func(*proto.Ruling)) *proto.Ruling {
	r := &proto.Ruling{Id: "x", Repositories: "prod/**", UntilUnixMs: now.UnixMilli() + 1}
	edit(r)
	return r
}

func TestJudge(t *testing.T) {
	const signed, attested, high = `signed-by: [release]`, `signed-by: [release], attestations: ["` + spdx + `"]`, `vulnerabilities: {severity: high}`
	for name, test := range map[string]struct {
		gate     string
		evidence Evidence
		ruling   *proto.Ruling
		// refused is a part of the refusal. Without one, the manifest is admitted unless it is only excepted.
		refused  string
		excepted bool
	}{
		"signed":                      {gate: signed, evidence: proofs("release", 1, "")},
		"one of two signers":          {gate: `signed-by: [other, release]`, evidence: proofs("release", 1, "")},
		"another signer":              {gate: signed, evidence: proofs("other", 1, ""), refused: "gate 1 of the policy has not admitted prod/app@d: it is not signed by release: sign it"},
		"an earlier key":              {gate: signed, evidence: proofs("release", 2, ""), refused: "not signed"},
		"no such signer":              {gate: `signed-by: [typo]`, evidence: proofs("typo", 0, ""), refused: "no such signer"},
		"attested only":               {gate: signed, evidence: proofs("release", 1, spdx), refused: "not signed"},
		"attested, with a version":    {gate: attested, evidence: proofs("release", 1, "", spdx+"/v2.3")},
		"a longer predicate type":     {gate: attested, evidence: proofs("release", 1, "", spdx+"/vex", spdx+"s"), refused: "no attestation of the type " + spdx},
		"attested by any signer":      {gate: `attestations: ["` + spdx + `"]`, evidence: proofs("other", 1, spdx)},
		"below the limit":             {gate: high, evidence: found("medium", "2")},
		"above the limit":             {gate: high, evidence: found("critical", "2"), refused: "CVE-1 (critical) in openssl 1, fixed in 2"},
		"at the limit, without a fix": {gate: high, evidence: found("high", ""), refused: "CVE-1"},
		"only with a fix":             {gate: `vulnerabilities: {severity: high, fixed: true}`, evidence: found("critical", "")},
		"unrated":                     {gate: high, evidence: found("unknown", "2"), refused: "(unrated)"},
		"unrated, ignored":            {gate: `vulnerabilities: {severity: low, ignore-unrated: true}`, evidence: found("unknown", "2")},
		"not examined":                {gate: high, evidence: Evidence{Scans: []Scan{{Digest: "p"}, {Digest: "q", Unknown: "no feed"}}}, refused: "no feed"},
		"excepted":                    {gate: signed, ruling: exception(func(*proto.Ruling) {}), excepted: true},
		"excepted with its index":     {gate: signed, ruling: exception(func(r *proto.Ruling) { r.Digest, r.Parts = "i", []string{"d"} }), excepted: true},
		"another image excepted":      {gate: signed, ruling: exception(func(r *proto.Ruling) { r.Digest = "e" }), refused: "not signed"},
		"excepted elsewhere":          {gate: signed, ruling: exception(func(r *proto.Ruling) { r.Repositories = "prod/db" }), refused: "not signed"},
		"the exception has ended":     {gate: signed, ruling: exception(func(r *proto.Ruling) { r.UntilUnixMs-- }), refused: "not signed"},
		"excepted by the project":     {gate: signed, ruling: exception(func(r *proto.Ruling) { r.Project = "prod" }), refused: "not signed"},
		"an alias is excepted":        {gate: high, evidence: found("high", ""), ruling: exception(func(r *proto.Ruling) { r.Vulnerability = "go-1" })},
		"which is no signature":       {gate: signed, ruling: exception(func(r *proto.Ruling) { r.Vulnerability = "GO-1" }), refused: "not signed"},
		"banned":                      {gate: signed, evidence: proofs("release", 1, ""), ruling: exception(func(r *proto.Ruling) { r.Ban, r.Digest = true, "d" }), refused: "is banned"},
	} {
		t.Run(name, func(t *testing.T) {
			c, g := caseOf(), gateOf(t, test.gate)
			if test.ruling != nil {
				c = caseOf(test.ruling)
			}
			verdict, facts := c.Judge([]*policy.Gate{g}, test.evidence)
			if got := verdict.Refusal(); !strings.Contains(got, test.refused) || (got == "") != (test.refused == "") {
				t.Fatalf("refused with %q, want %q", got, test.refused)
			}
			if len(facts) > 0 {
				c.Admission = facts[0]
			}
			if admitted := test.refused == "" && !test.excepted; c.Admitted(g) != admitted || (len(facts) > 0) != admitted || c.Passes(g) != (test.refused == "") {
				t.Errorf("by the facts %v, admitted is %t and passes is %t", facts, c.Admitted(g), c.Passes(g))
			}
		})
	}
}

func TestWhatEndsAnAdmission(t *testing.T) {
	c := caseOf(exception(func(r *proto.Ruling) { r.Vulnerability = "CVE-2" }))
	evidence := found("medium", "2")
	evidence.Proofs, evidence.Scans[0].Statements = proofs("release", 1, "").Proofs, proofs("other", 1, "").Proofs
	evidence.Scans[0].Findings = append(evidence.Scans[0].Findings, Finding{IDs: []string{"CVE-2"}, Severity: "critical"})
	g := gateOf(t, `signed-by: [release], vulnerabilities: {severity: high}`)
	_, facts := c.Judge([]*policy.Gate{g}, evidence)
	c.Admission = facts[0]
	if verdict, _ := c.Judge([]*policy.Gate{g}, found("critical", "2")); verdict.Refusal() != "" {
		t.Errorf("after a new advisory: %s", verdict.Refusal())
	}
	for fields, want := range map[string]bool{
		`signed-by: [release, other]`: true, `vulnerabilities: {severity: critical}`: true, `signed-by: [other]`: false, `vulnerabilities: {severity: medium}`: false,
	} {
		if c.Admitted(gateOf(t, fields)) != want {
			t.Errorf("by %s, admitted is %t", fields, !want)
		}
	}
	without := func(gone string) func(*Case) {
		return func(changed *Case) {
			changed.Signer = func(name string) *proto.Signer { return map[bool]*proto.Signer{false: c.Signer(name)}[name == gone] }
		}
	}
	for name, change := range map[string]func(*Case){
		"the signer is removed":                  without("release"),
		"the signer of the statement is removed": without("other"),
		"the exception is revoked":               func(c *Case) { c.Rulings = NewRulings(nil) },
		"the exception has ended":                func(c *Case) { c.Now = now.Add(time.Second) },
	} {
		changed := *c
		if change(&changed); changed.Admitted(g) {
			t.Errorf("%s, and it is still admitted", name)
		}
	}
}

func TestAnIndexSumsUpItsPlatforms(t *testing.T) {
	c, g := caseOf(), gateOf(t, `signed-by: [release], vulnerabilities: {severity: high}`)
	_, facts := c.Judge([]*policy.Gate{g}, Evidence{Proofs: proofs("release", 1, "").Proofs, Parts: []string{"p", "q"}, Scans: []Scan{{Digest: "p"}, {Digest: "q", Findings: []Finding{{Severity: "low"}}}}})
	strict := gateOf(t, `vulnerabilities: {severity: low}`)
	for i, want := range []struct {
		digest string
		clean  bool
	}{{"d", false}, {"p", true}, {"q", false}} {
		if c.Admission = facts[i]; facts[i].GetDigest() != want.digest || !c.Admitted(g) || c.Admitted(strict) != want.clean {
			t.Errorf("%s has %v", want.digest, facts[i])
		}
	}
}

func TestIsEvidence(t *testing.T) {
	const signature, tar = `{"digest":"a","mediaType":"application/cose"}`, `{"digest":"a","mediaType":"application/vnd.oci.image.layer.v1.tar"}`
	for content, want := range map[string]bool{
		`{"layers":[` + signature + `]}`:             true,
		`{"layers":[` + signature + `,` + tar + `]}`: false,
		`{"layers":[]}`: false,
		`{"layers":[{"mediaType":"text/spdx","annotations":{"io.github.containers.zstd-chunked.manifest-position":"1"}}]}`: false,
		`{"artifactType":"application/vnd.cncf.notary.signature","subject":{},"layers":[` + tar + `]}`:                     false,
	} {
		if IsEvidence([]byte(content)) != want {
			t.Errorf("%s: %t", content, !want)
		}
	}
}

func TestIsArchive(t *testing.T) {
	archive := func(name string) string {
		var written bytes.Buffer
		if err := tar.NewWriter(&written).WriteHeader(&tar.Header{Name: name, Format: tar.FormatPAX}); err != nil {
			t.Fatal(err)
		}
		return written.String()
	}
	for name, test := range map[string]struct {
		blob string
		want bool
	}{
		"tar that begins like JSON":   {archive(`{"a":"`), true},
		"tar with an extended header": {archive(strings.Repeat("n", 300)), true},
		"gzip":                        {"\x1f\x8b\x08", true},
		"zstd":                        {"\x28\xb5\x2f\xfd", true},
		"zstd after a skipped frame":  {"\x5e\x2a\x4d\x18", true},
		"short JSON":                  {"{}", false},
		"long JSON":                   {`{"a":"` + strings.Repeat("0", 1000) + `"}`, false},
		"COSE":                        {"\xd2\x84" + strings.Repeat("\x01", 1000), false},
	} {
		if IsArchive([]byte(test.blob[:min(len(test.blob), HeadBytes)])) != test.want {
			t.Errorf("%s: %t", name, !test.want)
		}
	}
}

// To extend an exception, an operator adds another one.
func TestAnExtendedExceptionKeepsTheAdmission(t *testing.T) {
	c, g := caseOf(exception(func(r *proto.Ruling) { r.Vulnerability = "CVE-1" })), gateOf(t, `vulnerabilities: {severity: high}`)
	_, facts := c.Judge([]*policy.Gate{g}, found("high", ""))
	for name, edit := range map[string]func(*proto.Ruling){
		"the same":                  func(*proto.Ruling) {},
		"for another vulnerability": func(r *proto.Ruling) { r.Vulnerability = "CVE-2" },
		"for another image":         func(r *proto.Ruling) { r.Digest = "e" },
		"for another repository":    func(r *proto.Ruling) { r.Repositories = "prod/db" },
		"by the project":            func(r *proto.Ruling) { r.Project = "prod" },
	} {
		next := exception(func(r *proto.Ruling) { r.Id, r.Vulnerability = "next", "cve-1" })
		edit(next)
		c = caseOf(next)
		if c.Admission = facts[0]; c.Admitted(g) != (name == "the same") {
			t.Errorf("the next exception is %s, and admitted is %t", name, c.Admitted(g))
		}
	}
}

func TestRefusalForASignerOfOtherRepositories(t *testing.T) {
	for pattern, want := range map[string]string{"dev/**": "no such signer counts in prod/app", "prod/**": "sign it"} {
		c := caseOf()
		c.Signer("release").Repositories = []string{pattern}
		if verdict, _ := c.Judge([]*policy.Gate{gateOf(t, `signed-by: [release, typo]`)}, Evidence{}); !strings.Contains(verdict.Refusal(), want) {
			t.Errorf("for a signer of %s: %s", pattern, verdict.Refusal())
		}
	}
}
