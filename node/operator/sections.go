package operator

// These sections of the manual explain the problems in the status.
const (
	seeOtherNode          = "docs/alerts.md#atollnodeproblem"
	seeLostBlobs          = "docs/recover.md#lost-layers"
	seeLogins             = "docs/login.md#when-a-login-fails"
	seeNodeAway           = "docs/operations.md#a-node-does-not-answer"
	seeNodeAddress        = "docs/operations.md#addresses-change"
	seeSettings           = "docs/operations.md#changing-settings"
	seeOutage             = "docs/operations.md#during-an-outage"
	seeFullDisk           = "docs/operations.md#full-disks"
	seeQuorum             = "docs/operations.md#most-voters-are-gone"
	seeFailedDisk         = "docs/operations.md#one-of-several-disks-is-lost"
	seeSurvival           = "docs/operations.md#what-the-cluster-survives"
	seeRollback           = "docs/recover.md#a-node-was-reset-to-a-snapshot"
	seeRescue             = "docs/recover.md#rescue-lost-writes"
	seeRedundancy         = "docs/requirements.md#the-setting-redundancy"
	seeZoneAway           = "docs/requirements.md#while-a-zone-is-down"
	seeRestore            = "docs/restore.md#while-a-restore-is-unfinished"
	seeRoomToHeal         = "docs/space.md#room-to-heal"
	seeRenewCertificate   = "docs/tls.md#certificates-from-files"
	seeExpiredCertificate = "docs/tls.md#the-certificate-has-expired"
	seeNodeCertificate    = "docs/tls.md#when-something-is-wrong"
	seeClocks             = "docs/troubleshooting.md#a-clock-is-wrong"
	seeNetwork            = "docs/troubleshooting.md#a-node-is-set-aside"
	seeClients            = "docs/troubleshooting.md#clients-cant-connect"
	seeStatus             = "docs/troubleshooting.md#read-the-status"
)
