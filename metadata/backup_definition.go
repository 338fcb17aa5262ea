package metadata

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	pb "google.golang.org/protobuf/proto"
)

// Definition is a record by which an operator has set up a capability, such as a mirror. A restore reads these from a backup, and
// hands each to the capability of its kind.
type Definition struct {
	Kind, Name string
	// Record is an encoded message, whose type depends on the kind. It may hold passwords.
	Record []byte
}

// The kinds of definitions, with the types of their records.
const (
	DefinesProject  = "project"  // proto.Project
	DefinesSigner   = "signer"   // proto.Signer
	DefinesUpstream = "upstream" // proto.Upstream
	DefinesFeed     = "feed"     // proto.AdvisoryFeed
	DefinesEdges    = "edges"    // proto.EdgeGroup, without its key and tokens
	DefinesMirror   = "mirror"   // proto.PutMirror, which also says which cluster the source was
	DefinesWebhook  = "webhook"  // proto.Webhook
)

// restoreOrder has the kinds that a restore adds first. It relies on the projects coming before all others. Kinds that are not
// listed follow, by name.
var restoreOrder = []string{
	DefinesProject, DefinesSigner, DefinesUpstream, DefinesRuling, DefinesAdmissions,
	DefinesEdges, DefinesMirror, DefinesFeed, DefinesWebhook, DefinesAccountUse,
}

// defineFunc adds a definition.
type defineFunc func(name string, record pb.Message)

// definitionReaders does not change after the package is initialized.
var definitionReaders = map[string]func(*Store, defineFunc) error{}

// declareDefinitions declares a kind of definition, and how to read all of that kind at any level.
func declareDefinitions(kind string, read func(*Store, defineFunc) error) {
	definitionReaders[kind] = read
}

// Definitions returns all of them by this node's state, in the order in which a restore adds them.
func (s *Store) Definitions() (all []Definition, err error) {
	others := slices.Sorted(maps.Keys(definitionReaders))
	others = slices.DeleteFunc(others, func(kind string) bool { return slices.Contains(restoreOrder, kind) })
	for _, kind := range slices.Concat(restoreOrder, others) {
		define := func(name string, record pb.Message) {
			encoded, encodeErr := pb.Marshal(record)
			all = append(all, Definition{kind, name, encoded})
			err = errors.Join(err, encodeErr)
		}
		if err := definitionReaders[kind](s, define); err != nil {
			return nil, fmt.Errorf("read the definitions of kind %s: %w", kind, err)
		}
	}
	return all, err
}
