package main

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/filetest"
)

// quickTests are the tests with nodes that a plain "go test" runs, and .ci/run also with the race detector.
// A subject has one at most, so a new test seldom belongs here.
var quickTests = []string{
	"TestApplyNamesAllMistakes",
	"TestArtifacts",
	"TestCommandsAgree",
	"TestCopiesByANode",
	"TestEdgesAreWarmed",
	"TestFreeze",
	"TestGatesOnVulnerabilities",
	"TestLogTellsWhatChanged",
	"TestMinimumAgeOfAnUpstream",
	"TestMirrorSparesARunningTag",
	"TestMoveFromHarbor",
	"TestRetentionByPatternsAndLabels",
	"TestRulesSpareWhatRuns",
	"TestSigners",
	"TestTeamRobotByCommand",
	"TestUndo",
	"TestWebhooksTellOfBansAndSigners",
	"TestWhatTheManualShowsExists",
	"TestWhoHasAccess",
}

// A renamed test would leave the quick ones without a word.
func TestQuickTestsExist(t *testing.T) {
	for _, dir := range []string{".", "../../node/nodetest"} {
		files, _ := filepath.Glob(dir + "/*_test.go") // fails only for a malformed pattern
		var sources strings.Builder
		for _, file := range files {
			sources.WriteString(filetest.Read(t, file))
		}
		listed := quickTestName.FindAllStringSubmatch(filetest.Read(t, dir+"/quick_test.go"), -1)
		if len(listed) == 0 {
			t.Errorf("%s lists no quick tests", dir)
		}
		for _, name := range listed {
			if !strings.Contains(sources.String(), "func "+name[1]+"(") {
				t.Errorf("%s lists %s as quick, and has no such test", dir, name[1])
			}
		}
	}
}

var quickTestName = regexp.MustCompile(`"(Test\w+)",`)
