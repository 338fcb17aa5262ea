package main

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
	"TestOffered",
	"TestRetentionByPatternsAndLabels",
	"TestRulesSpareWhatRuns",
	"TestSigners",
	"TestTeamRobotByCommand",
	"TestUndo",
	"TestWebhooksTellOfBansAndSigners",
	"TestWhoHasAccess",
}
