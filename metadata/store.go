package metadata

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"
	"uuid"

	"github.com/rs/zerolog"
	pb "google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/atollregistry/atoll/consensus"
	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/proto"
)

// Log replicates commands. *consensus.Replica implements it.
type Log interface {
	// Propose appends a command, and returns the state machine's answer and the command's log index. After
	// consensus.ErrNoLeader the command was not applied and never will be; after any other error it may be.
	Propose(ctx context.Context, command []byte) (result []byte, logIndex uint64, err error)
	// ReadIndex returns once the local state machine has applied everything that was acknowledged anywhere before the
	// call.
	ReadIndex(ctx context.Context) error
}

// StoreConfig configures a Store. Zero fields take their defaults.
type StoreConfig struct {
	// FoundsWithInventory turns the setting inventory on in a cluster that InitCluster founds.
	FoundsWithInventory bool
	// Logger receives what is worth knowing besides returned errors.
	Logger zerolog.Logger
	// Now is the clock for the times of commands. Default time.Now.
	Now func() time.Time
	// Passed returns a time that most nodes' clocks have passed, which decides what has expired. While ok is false,
	// nothing expires. Default: Now.
	Passed func() (now time.Time, ok bool)
	// KeepsTime says that the leader calls Checkpoint at least once a minute. A longer time without commands is then an outage,
	// which counts for no age, and commands are stamped with a time that Passed confirms.
	KeepsTime bool
	// WriteTimeout bounds a write with all its retries. Default 20 s, which hides two elections from clients. It
	// matters only for writes that may be in the log, where giving up costs a client its push; without a leader, the
	// log itself gives up sooner.
	WriteTimeout time.Duration
	// ReadTimeout bounds the wait for the read index. Default 10 s.
	ReadTimeout time.Duration
	// LocalReadAfter is how long a read by digest waits for the read index before it uses this node's state. Default 2
	// s.
	LocalReadAfter time.Duration
	// AvailableReads makes reads of tags and lists do the same. WatchStale reports when they have.
	AvailableReads bool
	// CutOff reports whether this node has had no quorum for a while. Such reads then wait only for cutOffWait. Nil for never.
	CutOff func() bool
	// LackingDisks returns the ids of the nodes whose missing shards may be on a disk that is out of reach. Nil for none.
	LackingDisks func() map[string]bool
	// RefusesOutdated has writes fail with ErrOutdated below ServedLevel, unless they keep the cluster together.
	RefusesOutdated bool
	// CheckSpace fails while the disks have no space for the records of pushes, which then fail with its error. Nil for never.
	CheckSpace func() error
	// Verified reports whether the state has passed a whole check, for which deletions wait (store_unverified.go). Nil for always.
	Verified func() bool
	// UploadTTL is how long an upload may be idle. Default 24 h.
	UploadTTL time.Duration
	// FinishedTTL is how long finished and cancelled uploads are remembered, and how long after its beginning an
	// upload's first bytes may come. Default 1 h.
	FinishedTTL time.Duration
	// BlobGrace is how long a blob is kept that no manifest refers to, so that running pulls can end, and a push that
	// was told that the blob exists can refer to it. It must be the same on all nodes. Default 24 h.
	BlobGrace time.Duration
	// UntaggedAge is how long an untagged manifest is kept: one that no tag points at, that no image index lists, and
	// whose subject, if any, does not exist. 0 keeps them, except where DefaultUntaggedAge counts; less than 0
	// always does. It must be the same on all nodes.
	UntaggedAge time.Duration
	// ChangeAge is how long changes can be read as events. Default 7 days.
	ChangeAge time.Duration
	// HistoryAge, TrailAge and Notice are those of Ages. They have no defaults: 0 means none.
	HistoryAge, TrailAge, Notice time.Duration
	// ExpireInterval is the time between two rounds of expiry. Default 1 min.
	ExpireInterval time.Duration
}

// Store reads and changes the replicated state. It is safe for concurrent use. After ErrUnavailable a write was not
// carried out; after ErrOutcomeUnknown it may have been. All other errors are answers of the state machine.
type Store struct {
	*storeCore
	origin writeOrigin
}

// storeCore is what the Stores of all origins share.
type storeCore struct {
	machine *Machine
	log     Log
	cfg     StoreConfig
	pulls   gatheredPulls
	uses    gatheredUses
	opened  time.Time
	setback setbackWatch
	// changeRates belong to AwaitChanges.
	changeRates changeRates
	// checkLevel is the function of that name. Tests that write the logs of older releases replace it.
	checkLevel func(*proto.Command, uint32) error
	// forwardUse is nil until ForwardUse sets it.
	forwardUse func(context.Context, *proto.SiteUse) error
}

// NewStore returns a Store for m, whose commands log replicates. It starts nothing.
func NewStore(m *Machine, log Log, cfg StoreConfig) *Store {
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	if cfg.Passed == nil {
		cfg.Passed = func() (time.Time, bool) { return cfg.Now(), true }
	}
	cfg.WriteTimeout = cmp.Or(cfg.WriteTimeout, 20*time.Second)
	cfg.ReadTimeout = cmp.Or(cfg.ReadTimeout, 10*time.Second)
	cfg.LocalReadAfter = cmp.Or(cfg.LocalReadAfter, 2*time.Second)
	cfg.UploadTTL = cmp.Or(cfg.UploadTTL, 24*time.Hour)
	cfg.FinishedTTL = cmp.Or(cfg.FinishedTTL, time.Hour)
	cfg.BlobGrace = cmp.Or(cfg.BlobGrace, 24*time.Hour)
	cfg.ChangeAge = cmp.Or(cfg.ChangeAge, 7*24*time.Hour)
	cfg.ExpireInterval = cmp.Or(cfg.ExpireInterval, time.Minute)
	return &Store{storeCore: &storeCore{machine: m, log: log, cfg: cfg, opened: time.Now(), checkLevel: checkLevel}}
}

// read calls read with a state that has everything acknowledged on any node before the call.
func (s *Store) read(ctx context.Context, read func(view) error) error {
	bounded, cancel := boundedWait(ctx, s.cfg.ReadTimeout)
	defer cancel()
	if err := s.readIndex(bounded); err != nil {
		return unavailable(ctx, err)
	}
	return s.machine.view(read)
}

// readCurrent is Store.read for a function that returns a value.
func (s *Store) readCurrent[T any](ctx context.Context, read func(view) (T, error)) (found T, err error) {
	err = s.read(ctx, func(v view) error {
		found, err = read(v)
		return err
	})
	return found, err
}

// readLocal returns what read finds in this node's state, without asking other nodes.
func (s *Store) readLocal[T any](read func(view) (T, error)) (found T, err error) {
	err = s.machine.view(func(v view) error {
		found, err = read(v)
		return err
	})
	return found, err
}

// localRecord returns the record of a key in this node's state, or nil if there is none.
func (s *Store) localRecord[M pb.Message](b bucket, key []byte) (M, error) {
	return s.readLocal(func(v view) (M, error) { return v.findRecord[M](b, key) })
}

// readFunc is one of Store.read, Store.readContent and Store.readNamed.
type readFunc func(ctx context.Context, read func(view) error) error

// readPage returns a page of the keys in a span, without its prefix, and whether more follow.
func readPage(ctx context.Context, read readFunc, b bucket, keys span, limit int) (names []string, more bool, err error) {
	err = read(ctx, func(v view) error {
		names, more, err = v.Suffixes(b, keys, pageLimit(limit))
		return err
	})
	return names, more, err
}

// cutOffWait leaves time for a quorum that has just returned.
const cutOffWait = 50 * time.Millisecond

// readContent is read for content named by its digest, which never changes. If the read index takes too long, the local
// state is enough to prove that content exists, but not that it doesn't.
func (s *Store) readContent(ctx context.Context, read func(view) error) error {
	wait := s.cfg.LocalReadAfter
	if s.cfg.CutOff != nil && s.cfg.CutOff() {
		wait = min(wait, cutOffWait)
	}
	short, cancel := boundedWait(ctx, wait)
	defer cancel()
	indexErr := s.readIndex(short)
	err := s.machine.view(read)
	switch {
	case indexErr == nil: // The state is current, so its answer stands.
		return err
	case err == nil: // The state may be old, but it has the content.
		noteStale(ctx, errors.Is(indexErr, ErrBehind))
		return nil
	case !IsAbsent(err):
		return err
	case short.Err() == nil || ctx.Err() != nil: // The read index has failed outright, or the caller has given up.
		return unavailable(ctx, indexErr)
	default: // Only the short wait is over, perhaps because of an election.
		return s.read(ctx, read)
	}
}

// readNamed is read for names that may change: tags and lists. It is readContent if the operator prefers old answers to
// none.
func (s *Store) readNamed(ctx context.Context, read func(view) error) error {
	if s.cfg.AvailableReads {
		return s.readContent(ctx, read)
	}
	return s.read(ctx, read)
}

// unavailable returns the error of a call without an answer. If the caller gave up, it gives that as the reason.
func unavailable(ctx context.Context, err error) error {
	if cause := ctx.Err(); cause != nil {
		return fmt.Errorf("%w: %w", ErrUnavailable, cause)
	}
	return fmt.Errorf("%w: %w", ErrUnavailable, err)
}

// retryPauses are those between retries of a proposal.
var retryPauses = loop.Backoff{First: 20 * time.Millisecond, Max: time.Second}

// propose replicates a command and returns the state machine's answer, or an error if the command was refused.
func (s *Store) propose(ctx context.Context, command *proto.Command) (*proto.Result, error) {
	if s.machine.Halted() != nil { // The command would be applied long after its client has given up.
		return nil, errHaltedNode
	}
	if s.cfg.RefusesOutdated && !keepsClusterTogether(command) {
		if err := s.CheckServed(ctx); err != nil {
			return nil, err
		}
	}
	if s.cfg.CheckSpace != nil && kindOf(command).addsContent {
		if err := s.cfg.CheckSpace(); err != nil {
			return nil, err
		}
	}
	if needsVerifiedState(command) {
		if err := s.AwaitVerified(ctx); err != nil {
			return nil, err
		}
	}
	bounded, cancel := context.WithTimeout(ctx, s.cfg.WriteTimeout)
	defer cancel()
	result, err := s.proposeOnce(bounded, command)
	if err == nil && result.GetRefusal() == proto.Refusal_REFUSAL_EXPIRED {
		// This node is so far behind that the command was too old from the start, and no copy of it is under way. Catch
		// up and make a new one.
		if err := s.log.ReadIndex(bounded); err != nil {
			return nil, unavailable(ctx, err)
		}
		result, err = s.proposeOnce(bounded, command)
	}
	if err != nil {
		return nil, err
	}
	return result, refusalError(result)
}

// submit proposes the declared command that has this body, for callers that need no result.
func (s *Store) submit(ctx context.Context, body pb.Message) error {
	kind, declared := declaredCommands[body.ProtoReflect().Descriptor()]
	if !declared {
		return fmt.Errorf("%w: %T", ErrUnknownCommand, body)
	}
	command := &proto.Command{}
	command.ProtoReflect().Set(kind.field, protoreflect.ValueOfMessage(body.ProtoReflect()))
	_, err := s.propose(ctx, command)
	return err
}

// proposeOnce stamps the command and proposes the same bytes until the outcome is known or ctx ends.
func (s *Store) proposeOnce(ctx context.Context, command *proto.Command) (*proto.Result, error) {
	data, err := s.stamp(ctx, command)
	if err != nil {
		return nil, err
	}
	if err := ctx.Err(); err != nil {
		return nil, unavailable(ctx, err)
	}
	mayBeInLog := false // Once an attempt may have reached the log, no later error proves that the command has failed.
	for pause := retryPauses.First; ; pause = retryPauses.Next(pause) {
		answer, _, err := s.log.Propose(ctx, data)
		switch {
		case err == nil:
			endBarrier(ctx)
			return knownResult(answer, mayBeInLog)
		case errors.Is(err, consensus.ErrCommandRefused) && !mayBeInLog:
			return nil, invalidError{err}
		case errors.Is(err, consensus.ErrNoLeader) && !mayBeInLog:
			return nil, unavailable(ctx, err)
		case errors.Is(err, consensus.ErrClosed):
			return nil, fmt.Errorf("%w: %w", ErrOutcomeUnknown, err)
		}
		mayBeInLog = true
		if ended := loop.Sleep(ctx, pause); ended != nil {
			return nil, fmt.Errorf("%w: %w", ErrOutcomeUnknown, err)
		}
	}
}

// stamp sets a command's request id, time, last log index and account, and encodes it. This node's level is good
// enough: levels never fall, and the command will follow the one that raised it.
func (s *Store) stamp(ctx context.Context, command *proto.Command) ([]byte, error) {
	level := s.Level()
	kind := kindOf(command)
	s.stampOrigin(ctx, command, level)
	restorable := kind.deletesManifests && !command.GetForever()
	if level >= historyLevel && restorable && s.Ages().History > 0 {
		command.KeepHistory = true
	}
	if level >= deflateLevel {
		deflateExtents(command)
	}
	if kind.details != nil && level >= ProjectsLevel && !command.GetFromBackup() {
		details, err := kind.details(s, command)
		if err != nil {
			return nil, err
		}
		command.Details = shorten(details)
	}
	if err := s.checkLevel(command, level); err != nil {
		return nil, err
	}
	id := uuid.NewV7()
	applied, _ := s.machine.Applied()
	command.RequestId = id[:]
	command.TimeUnixMs = s.commandTime().UnixMilli()
	if command.GetRedeemJoinToken() != nil { // Take the later time, so that a lagging one lets no expired token in.
		command.TimeUnixMs = max(command.GetTimeUnixMs(), s.cfg.Now().UnixMilli())
	}
	command.NotAfterIndex = applied + requestWindow
	sealed, err := s.sealCommand(command)
	if err != nil {
		return nil, err
	}
	return encodeCommand(sealed)
}

// knownResult decodes the answer to a command. If a retry was refused as too old, the outcome is unknown: an earlier
// attempt may have been carried out.
func knownResult(answer []byte, retried bool) (*proto.Result, error) {
	result := &proto.Result{}
	if err := pb.Unmarshal(answer, result); err != nil {
		return nil, fmt.Errorf("%w: decode result: %w", ErrOutcomeUnknown, err)
	}
	if retried && result.GetRefusal() == proto.Refusal_REFUSAL_EXPIRED {
		return nil, fmt.Errorf("%w: its answer is no longer kept", ErrOutcomeUnknown)
	}
	return result, nil
}
