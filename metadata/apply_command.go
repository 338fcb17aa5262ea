package metadata

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"

	pb "google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/atollregistry/atoll/proto"
)

// A command in the log is its protobuf encoding followed by the CRC32C of that, big endian. Neither raft-boltdb
// nor the transport to other nodes checks the bytes.

// maxCommandBytes bounds a command in the log. Large entries hold up the log, and heartbeats with it; hashicorp/raft
// suggests at most 512 KiB (api.go, SuggestedMaxDataSize). That is plenty for a manifest's record, links and
// annotations.
const maxCommandBytes = 512 << 10

// encodeCommand returns the bytes to propose. Error: ErrInvalid, if the command is too large.
func encodeCommand(command *proto.Command) ([]byte, error) {
	room := make([]byte, 0, pb.Size(command)+crc32.Size)
	encoded, err := pb.MarshalOptions{Deterministic: true}.MarshalAppend(room, command)
	if err != nil {
		return nil, fmt.Errorf("encode command: %w", err)
	}
	if len(encoded) > maxCommandBytes {
		return nil, fmt.Errorf("%w: it has %d bytes, and the log takes at most %d", ErrInvalid, len(encoded), maxCommandBytes)
	}
	return binary.BigEndian.AppendUint32(encoded, checksumOf(encoded)), nil
}

func checksumOf(encoded []byte) uint32 {
	return crc32.Checksum(encoded, crc32.MakeTable(crc32.Castagnoli))
}

// decodeCommand reads a command from the log. It returns ErrUnknownCommand unless this version understands all of the
// command: skipping any part would make this node's state differ from the others'.
func decodeCommand(data []byte) (*proto.Command, error) {
	if len(data) < crc32.Size {
		return nil, fmt.Errorf("%w: command of %d bytes has no checksum", ErrCorrupt, len(data))
	}
	encoded := data[:len(data)-crc32.Size]
	if checksumOf(encoded) != binary.BigEndian.Uint32(data[len(encoded):]) {
		return nil, fmt.Errorf("%w: command's checksum does not match", ErrCorrupt)
	}
	command := &proto.Command{}
	if err := pb.Unmarshal(encoded, command); err != nil {
		return nil, fmt.Errorf("%w: decode command: %w", ErrCorrupt, err)
	}
	if field := unknownField(command.ProtoReflect()); field != "" {
		return nil, fmt.Errorf("%w: %s has a field that this version does not know; upgrade this node", ErrUnknownCommand, field)
	}
	if command.GetBody() == nil {
		return nil, fmt.Errorf("%w: it is empty", ErrUnknownCommand)
	}
	return command, nil
}

// unknownField returns the name of a message, m or one inside it, that has fields this version does not know, or
// an empty string.
func unknownField(m protoreflect.Message) (name string) {
	if len(m.GetUnknown()) > 0 {
		return string(m.Descriptor().FullName())
	}
	fields := m.Descriptor().Fields()
	for i := 0; i < fields.Len() && name == ""; i++ {
		field := fields.Get(i)
		if oneof := field.ContainingOneof(); oneof != nil { // Its fields are next to each other, and a command's are many.
			i += oneof.Fields().Len() - 1
			field = m.WhichOneof(oneof)
		}
		switch {
		case field == nil || field.Message() == nil || field.IsMap() || !m.Has(field): // the maps here hold strings
		case field.IsList():
			for list, j := m.Get(field).List(), 0; j < list.Len() && name == ""; j++ {
				name = unknownField(list.Get(j).Message())
			}
		default:
			name = unknownField(m.Get(field).Message())
		}
	}
	return name
}

// admit refuses commands that are malformed, too late, above the cluster's level, or not for their repository.
func (c *commandTx) admit(command *proto.Command) error {
	if len(command.GetRequestId()) != requestIDBytes {
		return invalid("request id has %d bytes, not %d", len(command.GetRequestId()), requestIDBytes)
	}
	if last := command.GetNotAfterIndex(); last != 0 && c.at.logIndex > last {
		return refuse(proto.Refusal_REFUSAL_EXPIRED, "command was valid up to log index %d and got %d", last, c.at.logIndex)
	}
	if err := checkLevel(command, c.level); err != nil {
		return invalid("%v", err)
	}
	return c.checkCached(command)
}

// run dispatches a command. Its checks must decide alike on every node and in every release, so a rule may change
// only with the level (apply_level.go).
func (c *commandTx) run(command *proto.Command) error {
	switch body := command.GetBody().(type) {
	case *proto.Command_InitCluster:
		return c.initCluster(body.InitCluster)
	case *proto.Command_RecoverCluster:
		return c.recoverCluster(body.RecoverCluster)
	case *proto.Command_RaiseLevel:
		return c.raiseLevel(body.RaiseLevel)
	case *proto.Command_PutNode:
		return c.putNode(body.PutNode)
	case *proto.Command_SetNodeState:
		return c.setNodeState(body.SetNodeState)
	case *proto.Command_ExtendUpload:
		return c.extendUpload(body.ExtendUpload)
	case *proto.Command_CancelUpload:
		return c.cancelUpload(body.CancelUpload)
	case *proto.Command_CommitBlob:
		return c.commitBlob(body.CommitBlob)
	case *proto.Command_MountBlob:
		return c.mountBlob(body.MountBlob)
	case *proto.Command_UnlinkBlob:
		return c.unlinkBlob(body.UnlinkBlob)
	case *proto.Command_RenewBlob:
		return c.renewBlob(body.RenewBlob)
	case *proto.Command_PutManifest:
		return c.putManifest(body.PutManifest)
	case *proto.Command_DeleteManifest:
		return c.deleteManifest(body.DeleteManifest)
	case *proto.Command_DeleteTag:
		return c.deleteTag(body.DeleteTag)
	case *proto.Command_RenewManifest:
		return c.renewManifest(body.RenewManifest)
	case *proto.Command_DeleteRepository:
		return c.deleteRepository(body.DeleteRepository)
	case *proto.Command_DeleteTagsOf:
		return c.deleteManyTags(body.DeleteTagsOf)
	case *proto.Command_PutSigningKey:
		return c.putSigningKey(body.PutSigningKey)
	case *proto.Command_MoveShards:
		return c.moveShards(body.MoveShards)
	case *proto.Command_ReplaceExtent:
		return c.replaceExtent(body.ReplaceExtent)
	case *proto.Command_ReportShards:
		return c.reportShards(body.ReportShards)
	case *proto.Command_SetLiveness:
		return c.setLiveness(body.SetLiveness)
	case *proto.Command_SetLostWrites:
		return c.setLostWrites(body.SetLostWrites)
	case *proto.Command_PutSettings:
		return c.putSettings(body.PutSettings)
	case *proto.Command_AdvanceEra:
		return c.advanceEra(body.AdvanceEra)
	case *proto.Command_Expire:
		return c.expire(body.Expire)
	case *proto.Command_Checkpoint:
		return c.checkpoint(body.Checkpoint)
	default:
		return c.runHistory(command)
	}
}

// runHistory dispatches the commands about history, retention and usage.
func (c *commandTx) runHistory(command *proto.Command) error {
	switch body := command.GetBody().(type) {
	case *proto.Command_RestoreTag:
		return c.restoreTag(body.RestoreTag)
	case *proto.Command_DescribeRepository:
		return c.describeRepository(body.DescribeRepository)
	case *proto.Command_PutSummaries:
		return c.putSummaries(body.PutSummaries)
	case *proto.Command_RestoreMissing:
		return c.restoreMissing(body.RestoreMissing)
	case *proto.Command_Prune:
		return c.prune(body.Prune)
	case *proto.Command_ForgetTag:
		return c.forgetTag(body.ForgetTag)
	case *proto.Command_DropHistory:
		return c.dropHistory(body.DropHistory)
	case *proto.Command_CollectNow:
		return c.collectNow(body.CollectNow)
	case *proto.Command_DropUnfinished:
		return c.dropUnfinished(body.DropUnfinished)
	case *proto.Command_CountPulls:
		return c.countPulls(body.CountPulls)
	case *proto.Command_Import:
		return c.importPart(body.Import)
	case *proto.Command_PutLayerState, *proto.Command_RetryLayers, *proto.Command_QueueOldLayers:
		return c.runLayers(command)
	default:
		return c.runAccess(command)
	}
}

// runAccess dispatches the commands about access, of clients and nodes.
func (c *commandTx) runAccess(command *proto.Command) error {
	switch body := command.GetBody().(type) {
	case *proto.Command_PutAccount:
		return c.putAccount(body.PutAccount)
	case *proto.Command_DeleteAccount:
		return c.deleteAccount(body.DeleteAccount)
	case *proto.Command_RecordAccountUse:
		return c.recordAccountUse(body.RecordAccountUse)
	case *proto.Command_PutPolicy:
		return c.putPolicy(body.PutPolicy)
	case *proto.Command_PutProject:
		return c.putProject(body.PutProject)
	case *proto.Command_DeleteProject:
		return c.deleteProject(body.DeleteProject)
	case *proto.Command_Admit, *proto.Command_NoteExemptRead, *proto.Command_PutRuling, *proto.Command_DeleteRuling:
		return c.runGates(command)
	case *proto.Command_PutSigner:
		return c.putSigner(body.PutSigner)
	case *proto.Command_DeleteSigner:
		return c.deleteSigner(body.DeleteSigner)
	case *proto.Command_PutTokenKey:
		return c.putTokenKey(body.PutTokenKey)
	case *proto.Command_PutSession:
		return c.putSession(body.PutSession)
	case *proto.Command_DeleteSession:
		return c.deleteSession(body.DeleteSession)
	case *proto.Command_PutLogin:
		return c.putLogin(body.PutLogin.GetLogin())
	case *proto.Command_PutAuthority:
		return c.putAuthority(body.PutAuthority)
	case *proto.Command_PutJoinToken:
		return c.putJoinToken(body.PutJoinToken)
	case *proto.Command_RedeemJoinToken:
		return c.redeemJoinToken(body.RedeemJoinToken)
	case *proto.Command_DeleteJoinToken:
		return c.deleteJoinToken(body.DeleteJoinToken)
	case *proto.Command_PutRegistryCertificate:
		return c.putRegistryCertificate(body.PutRegistryCertificate)
	default:
		return c.runOutbound(command)
	}
}

// runOutbound dispatches the commands about upstreams, edges, mirrors and webhooks.
func (c *commandTx) runOutbound(command *proto.Command) error {
	switch body := command.GetBody().(type) {
	case *proto.Command_PutUpstream:
		return c.putUpstream(body.PutUpstream.GetUpstream())
	case *proto.Command_PutNameCheck:
		return c.putNameCheck(body.PutNameCheck)
	case *proto.Command_DeleteUpstream:
		return c.deleteUpstream(body.DeleteUpstream.GetName())
	case *proto.Command_ActivateFeed, *proto.Command_NoteFeedRefresh, *proto.Command_AnnounceFindings:
		return c.runAdvisories(command)
	case *proto.Command_PutEdgeGroup:
		return c.putEdgeGroup(body.PutEdgeGroup.GetGroup())
	case *proto.Command_DeleteEdgeGroup:
		return c.deleteEdgeGroup(body.DeleteEdgeGroup)
	case *proto.Command_PutMirror:
		return c.putMirror(body.PutMirror)
	case *proto.Command_DeleteMirror:
		return c.deleteMirror(body.DeleteMirror)
	case *proto.Command_AdvanceMirror:
		return c.advanceMirror(body.AdvanceMirror.GetProgress())
	case *proto.Command_PutWebhook:
		return c.putWebhook(body.PutWebhook)
	case *proto.Command_DeleteWebhook:
		return c.deleteWebhook(body.DeleteWebhook)
	case *proto.Command_AdvanceWebhooks:
		return c.advanceWebhooks(body.AdvanceWebhooks)
	case *proto.Command_SetEventAside:
		return c.setEventAside(body.SetEventAside)
	default:
		return fmt.Errorf("%w: %T", ErrUnknownCommand, body)
	}
}
