package simtest

import (
	"encoding/json"
	"encoding/pem"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// certificateFile is the public part of a node's certificate.json.
type certificateFile struct {
	Revision    uint64 `json:"revision"`
	Trusted     string `json:"trusted"`
	Certificate string `json:"certificate"`
}

func (m *machine) readCertificate() (file certificateFile, found bool) {
	content, err := os.ReadFile(filepath.Join(m.config.Home(), "certificate.json"))
	if err == nil {
		err = json.Unmarshal(content, &file)
	}
	return file, err == nil && file.Certificate != ""
}

func (f certificateFile) trusts(other certificateFile) bool {
	_, issuer := pem.Decode([]byte(other.Certificate))
	return strings.Contains(f.Trusted, string(issuer))
}

// missedRotation reports whether the machine has had a fault, and its site has replaced the CA without it. Its fault then lasts until
// an operator gives it a token.
func (m *machine) missedRotation() bool { return m.hasHadFault && m.hasReplacedAuthority() }

// hasLockedOut reports whether one of its machines has missed a rotation.
func (s *site) hasLockedOut() bool { return slices.ContainsFunc(s.machines, (*machine).missedRotation) }

// hasReplacedAuthority reports whether another machine of the site has gone on to a CA with which the two can't talk.
func (m *machine) hasReplacedAuthority() bool {
	own, found := m.readCertificate()
	return found && slices.ContainsFunc(m.site.machines, func(peer *machine) bool {
		other, found := peer.readCertificate()
		return found && other.Revision > own.Revision && (!other.trusts(own) || !own.trusts(other))
	})
}
