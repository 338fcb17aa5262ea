package nodetest

// quickTests are the tests with nodes that a plain "go test" runs, and .ci/run also with the race detector.
// A subject has one at most, so a new test seldom belongs here.
var quickTests = []string{
	"TestAvailableReads",
	"TestBackupBringsHistory",
	"TestClusterWithJoinTokens",
	"TestCollection",
	"TestCutOffLeaderServesNothingStale",
	"TestDeadNodeIsDown",
	"TestDrainAndRemoveTheLeader",
	"TestFlippedBitsAreNeverServed",
	"TestHerd",
	"TestHolderDiesDuringPull",
	"TestKeysAreRotated",
	"TestOneLoginForAllNodes",
	"TestProjectRights",
	"TestPutAfterThePatchNodeDied",
	"TestRecoverFromLossOfQuorum",
	"TestRefillFromDamagedShards",
	"TestRequestsWaitForAnElection",
	"TestStopCheck",
	"TestUpgradeIsHeld",
}
