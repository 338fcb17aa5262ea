package metadata

import (
	"context"
	"fmt"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/proto"
)

// A file for 'atoll cluster apply' can name its source, such as a Harbor. The cluster remembers what such files have given, so that a later
// one can take that away again, and nothing else.

const (
	provenanceLevel = 4
	// maxProvenanceBytes bounds the records in one command.
	maxProvenanceBytes = 256 << 10
	// DefinesProvenance is the kind of Definition that has a proto.PutProvenance.
	DefinesProvenance = "provenance"
)

// bucketProvenance has the records by source, section and name.
var bucketProvenance = declareBucket("provenance", provenanceLevel, &proto.Provenance{}, restored(), NotDumped)

func init() {
	declareDefinitions(DefinesProvenance, (*Store).defineProvenance)
	declareFollowing(bucketProvenance, following[*proto.Provenance]{unsurveyed: notOnTrail})
	declareCommand((*commandTx).putProvenance, commandKind{
		level:    provenanceLevel,
		precheck: func(c *proto.Command) error { return checkProvenance(c.GetPutProvenance()) },
	})
}

func (c *commandTx) putProvenance(command *proto.PutProvenance) (err error) {
	if err := checkProvenance(command); err != nil {
		return err
	}
	for _, record := range command.GetRecords() {
		key := keyOf(record.GetSource(), record.GetSection(), record.GetName())
		if len(record.GetParts()) == 0 {
			err = c.Remove(bucketProvenance, key)
		} else {
			err = c.put(bucketProvenance, key, record)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func checkProvenance(command *proto.PutProvenance) error {
	size := 0
	for _, record := range command.GetRecords() {
		if !isName(record.GetSource()) || !isName(record.GetSection()) || record.GetName() == "" || len(record.GetName()) > nameBytes {
			return invalid("the source %.80q or its object %.80q has no valid name: write one word, like harbor.example.net", record.GetSource(), record.GetName())
		}
		size += pb.Size(record)
	}
	if size > maxProvenanceBytes {
		return invalid("what a source has given to one object takes more than %d bytes: apply its file with --sync, or use groups", maxProvenanceBytes)
	}
	return nil
}

// provenanceCommands divides records among as few commands as they fit into.
func provenanceCommands(records []*proto.Provenance) (commands []*proto.PutProvenance) {
	room := 0
	for _, record := range records {
		if len(commands) == 0 || pb.Size(record) > room {
			commands = append(commands, &proto.PutProvenance{})
			room = maxProvenanceBytes
		}
		last := commands[len(commands)-1]
		last.Records = append(last.Records, record)
		room -= pb.Size(record)
	}
	return commands
}

// PutProvenance replaces records, and removes those without parts. Errors: ErrInvalid, ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) PutProvenance(ctx context.Context, records []*proto.Provenance) error {
	for _, command := range provenanceCommands(records) {
		if err := s.submit(ctx, command); err != nil {
			return err
		}
	}
	return nil
}

// LocalProvenance returns the records of all sources, without asking other nodes.
func (s *Store) LocalProvenance() ([]*proto.Provenance, error) {
	return s.readLocal(func(v view) ([]*proto.Provenance, error) {
		return v.recordsIn[*proto.Provenance](bucketProvenance, span{})
	})
}

func (s *Store) defineProvenance(define defineFunc) error {
	records, err := s.LocalProvenance()
	for i, command := range provenanceCommands(records) {
		define(fmt.Sprint("part ", i+1), command)
	}
	return err
}
