package metadata

import (
	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/metadata/internal/state"
	"github.com/atollregistry/atoll/metadata/seal"
	"github.com/atollregistry/atoll/proto"
)

// A backup has no key that a restore does not need. Keys are taken out of the slices before these reach a file, since a database keeps
// deleted values in its free pages.

// censorFunc returns what a backup stores of a record's value; nothing if it leaves the record out.
type censorFunc func(value []byte, encrypted bool) ([]byte, error)

// neverBackedUp is the fate of keys and sessions.
var neverBackedUp = BackupFate{
	Mode:   NotRestored,
	Reason: "a stolen session or key must not outlive the cluster",
	censor: func([]byte, bool) ([]byte, error) { return nil, nil },
}

// censored adds to a fate that backups store only a part of each record. part must list the fields that it keeps, so that a new key
// stays out by itself.
func censored[R pb.Message](fate BackupFate, part func(record R, encrypted bool) R) BackupFate {
	fate.censor = func(value []byte, encrypted bool) ([]byte, error) {
		record := newMessage[R]()
		if err := pb.Unmarshal(value, record); err != nil {
			return nil, err
		}
		return encode(part(record, encrypted))
	}
	return fate
}

// withoutClearSecrets adds to a fate that secrets for other servers are only in a backup that is encrypted, or if they are sealed.
func withoutClearSecrets[R seal.Holder](fate BackupFate) BackupFate {
	return censored(fate, func(record R, encrypted bool) R {
		if !encrypted {
			seal.LeaveOut(record)
		}
		return record
	})
}

// withoutSecretSource is that for the settings, whose source of advisories is a secret only if it may have a token.
func withoutSecretSource(settings *proto.Settings, encrypted bool) *proto.Settings {
	if source := settings.GetAdvisoriesSource(); !encrypted && seal.ShownSource(source) != source {
		seal.LeaveOut(settings)
	}
	return settings
}

type recordName struct{ bucket, key string }

// censorKeys returns the censor that makes a copy one without keys.
func censorKeys(encrypted bool) func(bucket, []byte) state.EditFunc {
	edits := map[recordName]state.EditFunc{} // with an empty key for a whole bucket
	for _, kind := range recordKinds {
		if censor := kind.Backup.censor; censor != nil {
			edits[recordName{kind.Bucket, kind.Key}] = func(value []byte) ([]byte, error) { return censor(value, encrypted) }
		}
	}
	return func(b bucket, key []byte) state.EditFunc {
		if b != bucketCluster {
			key = nil
		}
		return edits[recordName{string(b), string(key)}]
	}
}
