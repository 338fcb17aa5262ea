package place

import (
	"errors"
	"slices"
	"strings"

	"filippo.io/age"
)

// Whoever may push can have a backup encrypt any bytes, as a blob. If they can also write to the place, they must not be able to pass
// that file off as the metadata. So the header of each file, which age authenticates, has a stanza with the file's role. The age
// program ignores it. Blobs need no more than that, since they are compared with their digests.

const roleStanza = "atoll-role"

var errRole = errors.New("atoll did not write it for this purpose, so somebody has replaced it: use another of the backups there")

// role is an age.Recipient that only adds its stanza. All roles have the same length, so that all headers have.
type role string

func roleOf(name string) role {
	if strings.HasPrefix(name, blobFolder+"/") {
		return "blob"
	}
	return "meta"
}

// Wrap implements age.Recipient.
func (r role) Wrap([]byte) ([]*age.Stanza, error) {
	return []*age.Stanza{{Type: roleStanza, Args: []string{string(r)}}}, nil
}

// identityFor opens only the files of one role.
type identityFor struct {
	age.Identity
	role role
}

// Unwrap implements age.Identity.
func (i identityFor) Unwrap(stanzas []*age.Stanza) (fileKey []byte, err error) {
	if fileKey, err = i.Identity.Unwrap(stanzas); err != nil {
		return nil, err
	}
	if !slices.ContainsFunc(stanzas, func(s *age.Stanza) bool {
		return s.Type == roleStanza && slices.Equal(s.Args, []string{string(i.role)})
	}) {
		return nil, errRole
	}
	return fileKey, nil
}
