package metadata

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/consensus"
	"github.com/atollregistry/atoll/metadata/internal/state"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// commandTx applies commands in one write transaction.
type commandTx struct {
	view
	*state.Tx
	// level is the state's level before the current command.
	level uint32
	// now is the current command's time in Unix milliseconds, or that of an earlier command if that was later.
	now int64
	// clockBefore is the state's clock before the current command.
	clockBefore int64
	// result is the answer to the current command.
	result *proto.Result
	// usage is by how much the current command changes what nodes hold.
	usage map[string]usageDifference
	// command is the current one, and cause why it changes tags and manifests.
	command *proto.Command
	cause   proto.ChangeCause
	// growth is by how much the current command changes what repositories use.
	growth map[policy.Scope]growth
	// account is who is behind the current command, and changes how many of its changes are on record.
	account string
	changes uint32
	// about is the project that the current command changes, or whose robot or webhook it does.
	about string
	// recorded is set when the transaction may have changes on record.
	recorded bool
	// dropped are the extents that became garbage in this transaction.
	dropped []DroppedExtent
	// stored has the digests and sizes of the blobs that are new in it.
	stored []*proto.Blob
	// replaced are the shards that repair has taken off the records in it.
	replaced []*proto.ShardRef
	// collected are the records that expired in this transaction.
	collected []collectedRecord
	// republish is set when the transaction changes something that the machine publishes: nodes, cluster id,
	// settings, level, era, recoveries, authority, policy, token keys or the reviews of edges.
	republish bool
	// written has the names of the records of each table that may have changed.
	written map[bucket][]string
	// rulings is set when bans or exceptions may have changed.
	rulings bool
	// names are the repositories that the transaction creates or deletes, in order.
	names []nameChange
	// policy is the one in force for the current command.
	policy *policy.Compiled
	// site is the cluster's role for the current command. Its secrets may be open, so no command may store it.
	site *proto.Site
	// feed gets each write. It is nil while the cluster has no standby token.
	feed *writtenKeys
	// refused are the entries that operators have refused.
	refused []*proto.EntryName
	// afterCommand is MachineConfig.AfterCommand.
	afterCommand func(*proto.Command) error
}

// refusal is the error of a command that is refused and changes nothing. Any other error of a command halts or
// ends the node.
type refusal struct {
	result *proto.Result
}

func (r *refusal) Error() string {
	return fmt.Sprintf("refused: %v: %s", r.result.GetRefusal(), r.result.GetDetail())
}

// refuse returns a refusal. Its detail is for people and not part of the state, so its wording may differ
// between releases.
func refuse(why proto.Refusal, format string, args ...any) error {
	return &refusal{&proto.Result{Refusal: why, Detail: fmt.Sprintf(format, args...)}}
}

// invalid refuses a command that makes no sense in any state.
func invalid(format string, args ...any) error {
	return refuse(proto.Refusal_REFUSAL_INVALID, format, args...)
}

// apply runs one log entry and returns the encoded result.
func (c *commandTx) apply(entry consensus.Entry) ([]byte, error) {
	c.At.LogIndex = entry.Index
	c.At.Term = entry.Term
	c.Work = 0
	if len(entry.Data) == 0 {
		return nil, nil
	}
	command, err := decodeCommand(entry.Data)
	if err == nil && kindOf(command).deletesInBulk {
		err = c.WriteThrough()
	}
	if err != nil {
		return nil, err
	}
	answer, answered, err := c.answered(command.GetRequestId())
	if err != nil {
		return nil, err
	}
	if answered {
		return bytes.Clone(answer), nil
	}
	result, err := c.carryOutUnlessRefused(entry, command)
	if err != nil {
		return nil, err
	}
	if err := c.remember(command.GetRequestId(), result); err != nil {
		return nil, err
	}
	return encode(result)
}

// carryOut runs the command, and undoes all of it if it is refused.
func (c *commandTx) carryOut(command *proto.Command) (*proto.Result, error) {
	c.result = &proto.Result{}
	c.Savepoint()
	c.usage = map[string]usageDifference{}
	c.account, c.changes, c.about = command.GetAccount(), 0, ""
	c.command, c.cause = command, proto.ChangeCause_CHANGE_CAUSE_UNSPECIFIED
	clear(c.growth)
	dropped, replaced, collected, names := len(c.dropped), len(c.replaced), len(c.collected), len(c.names)
	stored := len(c.stored)
	err := c.admit(command)
	if err == nil {
		err = c.setClock(command.GetTimeUnixMs())
	}
	if err == nil {
		err = c.run(command)
	}
	if err == nil {
		err = c.saveGrowth()
	}
	if err == nil {
		err = c.recordOperation(c.collected[collected:])
	}
	if err == nil {
		err = c.invalidateEdgeCaches()
	}
	if err == nil {
		err = c.saveUsage()
	}
	if err == nil {
		err = c.noteClockStep()
	}
	if refused := (*refusal)(nil); errors.As(err, &refused) {
		c.dropped, c.replaced, c.collected, c.names = c.dropped[:dropped], c.replaced[:replaced], c.collected[:collected], c.names[:names]
		c.stored = c.stored[:stored]
		return refused.result, errors.Join(c.RollBack(), c.discardOverQuota(refused.result))
	}
	return c.result, err
}

func (c *commandTx) put(b bucket, key []byte, m pb.Message) error {
	value, err := encode(m)
	if err != nil {
		return err
	}
	return c.PutValue(b, key, value)
}

// setMark writes or removes an entry of an index.
func (c *commandTx) setMark(b bucket, key []byte, present bool) error {
	if present {
		return c.PutValue(b, key, nil)
	}
	return c.Remove(b, key)
}

// count adds to a counter. It must not fall below zero.
func (c *commandTx) count(b bucket, key string, difference int) error {
	number, err := c.Number(b, key)
	if err != nil {
		return err
	}
	sum := int64(number) + int64(difference)
	if sum < 0 {
		return fmt.Errorf("%w: counter %q falls below zero", ErrCorrupt, key)
	}
	return c.PutValue(b, []byte(key), binary.BigEndian.AppendUint64(nil, uint64(sum)))
}
