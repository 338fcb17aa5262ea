package metadata

import (
	"cmp"

	"github.com/atollregistry/atoll/proto"
)

// trustEventsLevel is the level from which a change has its ban or exception, and webhooks can ask for the topics below.
const trustEventsLevel = 4

// The topics of events that change what gates let pass. Webhooks ask for them by these names.
const (
	TopicBan       = "ban"
	TopicException = "exception"
	TopicSigner    = "signer"
)

// TopicWithdrawal is the name by which webhooks ask for the images that upstreams and the sources of mirrors withdraw.
const TopicWithdrawal = "withdrawal"

// TrustTopic returns the topic of a change; empty if it has none of these.
func TrustTopic(change *proto.Change) string {
	switch change.GetAction() {
	case proto.ChangeAction_CHANGE_ACTION_BAN_ADDED, proto.ChangeAction_CHANGE_ACTION_BAN_REMOVED:
		return TopicBan
	case proto.ChangeAction_CHANGE_ACTION_EXCEPTION_ADDED, proto.ChangeAction_CHANGE_ACTION_EXCEPTION_REMOVED:
		return TopicException
	case proto.ChangeAction_CHANGE_ACTION_SIGNER_CHANGED, proto.ChangeAction_CHANGE_ACTION_SIGNER_DELETED:
		return TopicSigner
	}
	return ""
}

// ChangeScope returns the repository of a change, or the pattern of its ban or exception; empty if it has neither.
func ChangeScope(change *proto.Change) string {
	return cmp.Or(change.GetRepository(), change.GetRuling().GetRepositories())
}
