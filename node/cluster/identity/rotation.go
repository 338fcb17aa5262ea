package identity

import (
	"bytes"
	"time"

	atoll "github.com/atollregistry/atoll/proto"
)

// How a new authority replaces the cluster's old one, without a moment in which two nodes don't
// trust each other:
//
//  1. spreading: the new one is added behind the old one, so that every node that hears of it
//     trusts it. The old one signs.
//  2. renewing: once all nodes trust the new one, it moves to the front, and signs. The old
//     one's key is dropped, and every node renews its certificate at once (renew.go).
//  3. settled: once no node has a certificate from the old one, that is removed.
//
// The record alone says how far a rotation is, and each step is a compare-and-swap on its
// revision, so any leader can continue it. Nodes that the records have as down are not waited
// for: the rotation may be because one was stolen. A node that comes back too late needs a join
// token.

// Rotation is the progress of replacing the authority.
type Rotation int

// The steps of a rotation.
const (
	RotationSettled Rotation = iota
	RotationSpreading
	rotationRenewing
)

// String returns the word for operators.
func (r Rotation) String() string { return [...]string{"settled", "spreading", "renewing"}[r] }

// RotationOf returns the step of a rotation, from the authority's record.
func RotationOf(record *atoll.ClusterAuthority) Rotation {
	certificates := record.GetCertificates()
	switch {
	case len(certificates) < 2:
		return RotationSettled
	case len(certificates[1].GetKey()) > 0:
		return RotationSpreading
	default:
		return rotationRenewing
	}
}

// Holding describes one node's certificate.
type Holding struct {
	Name string
	// Down says that the rotation does not wait for the node.
	Down bool
	// Known says that the node has reported its certificate; the other fields are from that.
	Known    bool
	Revision uint64
	Issuer   []byte
	Issued   time.Time
	Expires  time.Time
}

// waitsFor says what the next step waits for at a node; empty for nothing.
func (h Holding) waitsFor(record *atoll.ClusterAuthority) string {
	signer := HashOfDER(record.GetCertificates()[0].GetDer())
	switch {
	case h.Down:
		return ""
	case !h.Known:
		return "node " + h.Name + " has not answered"
	case h.Revision < record.GetRevision():
		return "node " + h.Name + " has not received the change yet"
	case RotationOf(record) == rotationRenewing && !bytes.Equal(h.Issuer, signer[:]):
		return "node " + h.Name + " has no certificate from the new CA yet"
	}
	return ""
}

// NextAuthority returns the authority's certificates for the next step, or what that waits for;
// neither if no rotation is under way.
func NextAuthority(record *atoll.ClusterAuthority, nodes []Holding) (next []*atoll.AuthorityCertificate, waiting []string) {
	state := RotationOf(record)
	if state == RotationSettled {
		return nil, nil
	}
	for _, node := range nodes {
		if reason := node.waitsFor(record); reason != "" {
			waiting = append(waiting, reason)
		}
	}
	if len(waiting) > 0 {
		return nil, waiting
	}
	first, second := record.GetCertificates()[0], record.GetCertificates()[1]
	if state == RotationSpreading {
		return []*atoll.AuthorityCertificate{second, {Der: first.GetDer(), CreatedUnixMs: first.GetCreatedUnixMs()}}, nil
	}
	return []*atoll.AuthorityCertificate{first}, nil
}
