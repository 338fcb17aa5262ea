package main

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

// importRule says that the packages which match from must not import those which match to, unless these match except. The patterns
// are regular expressions for a package and all below it; with a $, for that package alone.
type importRule struct {
	from, to, except string
	// tests says that the rule binds test files, too.
	tests  bool
	reason string
}

const (
	anything = `.*`
	// shared know nothing of Raft or registries, and every layer may use them.
	shared = `consensus/util|proto`
	// harnesses exist for tests.
	harnesses = `.*test$|node/nodetest/ramdisk`
)

var importRules = []importRule{
	{from: shared, to: anything, except: shared, reason: "every layer uses these, so they can use no layer"},
	{from: `consensus`, to: anything, except: `consensus|proto|` + harnesses, tests: true, reason: "consensus replicates commands, and knows nothing of registries"},
	{from: `metadata`, to: anything, except: `metadata|consensus|proto|` + harnesses, tests: true, reason: "the state machine decides from its records alone"},
	{from: `blobstore`, to: anything, except: `blobstore|` + shared + `|` + harnesses, tests: true, reason: "shards must be readable and repairable without the metadata or Raft"},
	{from: `gateway`, to: `node|cmd`, except: harnesses, tests: true, reason: "the gateway gets its stores from a node"},
	{from: `gateway`, to: `consensus`, except: shared, reason: "the gateway does not know how the metadata is replicated"},
	{from: `node`, to: `cmd`, tests: true, reason: "a node can be embedded in another program"},
	{from: `gateway/.+`, to: `gateway$`, reason: "the parts of the gateway don't depend on the handler that joins them"},
	{from: `node/.+`, to: `node$`, reason: "the parts of a node don't depend on the wiring that joins them"},
	{
		from: `metadata/(policy|gate|retention|attachment|artifact|family)|blobstore/layout`, to: anything, except: `metadata/(policy|attachment|family|artifact|yamltext|internal)|proto`,
		reason: "decisions are pure functions, which need no store",
	},
	{from: `gateway/web`, to: `metadata|blobstore|gateway/(upstream|mirror|webhook)`, reason: "the web UI can do only what the API allows"},
	{from: `gateway/transfer`, to: `metadata$|blobstore|gateway/(api|access/login)`, reason: "a copy sees this cluster as any client does, so permissions and quotas apply"},
	{from: `cmd/atoll`, to: `metadata$|blobstore|consensus`, except: shared, reason: "commands ask a node, and open none of its stores"},
	{from: `jepsen|cmd/bench`, to: anything, except: `jepsen|cmd/bench|consensus/util/\w+test`, tests: true,
		reason: "these judge atoll from outside, and must not share its mistakes"},
	{from: `consensus|metadata|blobstore|gateway|node|cmd/atoll`, to: harnesses + `|jepsen|deploy`, reason: "no test helper belongs in the program"},
}

func matches(pattern, name string) bool {
	return pattern != "" && regexp.MustCompile(`^(`+pattern+`)(/|$)`).MatchString(name)
}

// forbids reports whether the rule is against an import, in a test file or in another. A harness counts as a test file.
func (r importRule) forbids(from, to string, inTest bool) bool {
	return (r.tests || !inTest && !matches(harnesses, from)) && matches(r.from, from) && matches(r.to, to) && !matches(r.except, to)
}

func TestImportsFollowTheRules(t *testing.T) {
	packages := listPackages(t)
	if len(packages) < 2 {
		t.Fatalf("go list knows %d packages: the test looks at nothing", len(packages))
	}
	for _, p := range packages {
		from := strings.TrimPrefix(p.ImportPath, module+"/")
		if !matches(`cmd|node|consensus|blobstore|metadata|gateway|proto|jepsen|deploy|docs`, from) {
			t.Errorf("package %s is in no layer", from)
		}
		for i, imported := range slices.Concat(p.Imports, p.TestImports, p.XTestImports) {
			to, own := strings.CutPrefix(imported, module+"/")
			for _, rule := range importRules {
				if own && to != from && rule.forbids(from, to, i >= len(p.Imports)) {
					t.Errorf("%s must not import %s: %s", from, to, rule.reason)
				}
			}
		}
	}
}

func TestImportRulesForbid(t *testing.T) {
	for _, edge := range []string{
		"proto metadata", "consensus metadata/policy", "metadata blobstore", "blobstore/disk metadata", "blobstore consensus", "gateway/mirror node/operator/task",
		"gateway consensus", "node/backup cmd/atoll/cli", "gateway/api gateway", "node/backup node", "metadata/retention metadata", "gateway/web metadata",
		"gateway/transfer/live metadata", "cmd/atoll/cli metadata", "jepsen/workload proto", "node gateway/gatewaytest/registrytest",
	} {
		from, to, _ := strings.Cut(edge, " ")
		if !slices.ContainsFunc(importRules, func(r importRule) bool { return r.forbids(from, to, false) }) {
			t.Errorf("no rule keeps %s from importing %s", from, to)
		}
	}
}
