package metadata

import (
	"context"

	"github.com/atollregistry/atoll/proto"
)

// writeOrigin says where the writes of a Store come from. It is zero for those of clients and operators.
type writeOrigin struct {
	backup, primary, files bool
	upstream               *proto.Upstream
	refillSource           string
	unchanged              *proto.Unchanged
}

// AsRestore returns a Store whose writes restore a backup. They are no events, and no quota refuses them.
func (s *Store) AsRestore() *Store { return &Store{s.storeCore, writeOrigin{backup: true}} }

// AsStandby is like AsRestore, for a standby's copies of what its primary has. A blob is then stored without a link.
func (s *Store) AsStandby() *Store {
	return &Store{s.storeCore, writeOrigin{backup: true, primary: true}}
}

// AsFiles returns a Store whose writes apply files. They bring back no account or secret that a person has taken away.
func (s *Store) AsFiles() *Store { return &Store{s.storeCore, writeOrigin{files: true}} }

// AsCacheOf returns a Store whose writes were fetched from this revision of an upstream, which is also their account.
func (s *Store) AsCacheOf(upstream *proto.Upstream) *Store {
	return &Store{s.storeCore, writeOrigin{upstream: upstream}}
}

// AsRefill returns a Store whose uploads store lost blobs again, also at a standby. They link nothing, and bring no deleted blob back.
func (s *Store) AsRefill(source string) *Store {
	return &Store{s.storeCore, writeOrigin{refillSource: source}}
}

// stampOrigin says in a command who is behind it, as far as the level allows.
func (s *Store) stampOrigin(ctx context.Context, command *proto.Command, level uint32) {
	command.FromPrimary = s.origin.primary
	command.RefillSource = s.origin.refillSource
	command.Unchanged = s.origin.unchanged
	command.FromFiles = s.origin.files && level >= TombstonesLevel
	if level >= changesLevel {
		command.ClientRequest = ClientRequestOf(ctx)
		command.Account = AccountOf(ctx)
		if s.origin.upstream != nil {
			command.Account = upstreamAccount(s.origin.upstream)
		}
	}
	if level >= historyLevel {
		command.FromBackup = s.origin.backup || IsFromBackup(ctx)
		command.UpstreamRevision = s.origin.upstream.GetRevision()
	}
}

func upstreamAccount(upstream *proto.Upstream) string { return "upstream:" + upstream.GetName() }
