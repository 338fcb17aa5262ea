package metadata

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"

	pb "google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/atollregistry/atoll/metadata/internal/state"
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
		return nil, invalidError{fmt.Errorf("it has %d bytes, and the log takes at most %d", len(encoded), maxCommandBytes)}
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
		return nil, fmt.Errorf("%w: command of %d bytes has no checksum", state.ErrDamaged, len(data))
	}
	encoded := data[:len(data)-crc32.Size]
	if checksumOf(encoded) != binary.BigEndian.Uint32(data[len(encoded):]) {
		return nil, fmt.Errorf("%w: command's checksum does not match", state.ErrDamaged)
	}
	command := &proto.Command{}
	if err := pb.Unmarshal(encoded, command); err != nil {
		return nil, fmt.Errorf("%w: decode command: %w", state.ErrDamaged, err)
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
		case field == nil || field.Message() == nil || field.IsMap() || !m.Has(field): // no map here holds messages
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
	if last := command.GetNotAfterIndex(); last != 0 && c.At.LogIndex > last {
		return refuse(proto.Refusal_REFUSAL_EXPIRED, "command was valid up to log index %d and got %d", last, c.At.LogIndex)
	}
	if err := checkLevel(command, c.level); err != nil {
		return invalid("%v", err)
	}
	if err := c.checkRole(command); err != nil {
		return err
	}
	if err := c.checkUnfrozen(command); err != nil {
		return err
	}
	if err := c.checkUnchanged(command); err != nil {
		return err
	}
	return c.checkCached(command)
}
