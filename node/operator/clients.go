package operator

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"slices"
	"time"

	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/gateway/listener/certificate"
	"github.com/atollregistry/atoll/node/health/scrape"
	atoll "github.com/atollregistry/atoll/proto"
)

// This file says where clients can't connect, and when a certificate is about to keep them from it.

// A certificate gets a note in the last 1/noticeShare of its lifetime, well after automatic renewal, and for maxNotice at most. It is a
// problem for urgentNotice of that at most. The alerts on certificates follow the note.
const (
	noticeShare  = 6
	maxNotice    = 30 * 24 * time.Hour
	urgentNotice = 3 * 24 * time.Hour
)

// lifetimeOf returns that of the current certificate; 0 if there is none.
func lifetimeOf(certificates certificate.Certificates) time.Duration {
	if certificates.NotAfter().IsZero() {
		return 0
	}
	current, err := certificates.GetCertificate(&tls.ClientHelloInfo{})
	if err != nil {
		return 0
	}
	return current.Leaf.NotAfter.Sub(current.Leaf.NotBefore)
}

func (o *Operations) exportCertificate(out scrape.Output) {
	if o.Certificates == nil {
		return
	}
	out.Gauge("atoll_gateway_certificate_expiry_timestamp_seconds",
		"When the certificate on the registry port expires, Unix time; 0 if there is none yet.").SetTime(o.Certificates.NotAfter())
	out.Gauge("atoll_gateway_certificate_lifetime_seconds", "How long that certificate is valid in all.").Set(lifetimeOf(o.Certificates).Seconds())
}

// judgeRegistryCertificate warns of the end of the certificate that clients see on the answering node, and adds failed attempts to
// get a new one. judgeUnserved has those that clients already reject.
func (s *assessment) judgeRegistryCertificate(
	expires time.Time, lifetime time.Duration, record *atoll.RegistryCertificate,
) {
	const ends = "this node's certificate for clients expires on %s: replace the files of registry.tls"
	switch left := time.Until(expires); {
	case left < 0 || left >= min(lifetime/noticeShare, maxNotice):
	case left < urgentNotice:
		s.worsen(cluster.HealthDegraded, seeRenewCertificate, ends, expires.Format(time.DateTime))
	default:
		s.note(ends, expires.Format(time.DateTime))
	}
	if record.GetFailures() > 0 && record.GetProblem() != "" {
		s.worsen(cluster.HealthDegraded, seeExpiredCertificate,
			"the last %d attempts to get a certificate from %s failed, most recently on %s: %s",
			record.GetFailures(), record.GetDirectory(),
			time.UnixMilli(record.GetAttemptedUnixMs()).Format(time.DateTime), record.GetProblem())
	}
}

func (n assessedNode) isUnserved() bool { return n.Unserved != "" }

// judgeUnserved adds the nodes that run, but that clients can't connect to.
func (s *assessment) judgeUnserved() {
	for _, n := range s.Nodes {
		if n.isUnserved() {
			s.worsen(cluster.HealthDegraded, seeClients, "clients can't connect to node %s: %s", n.ID, n.Unserved)
		}
	}
}

// takesClients reports whether clients can connect to the node, as far as any node knows.
func (n assessedNode) takesClients() bool {
	answers := n.runs || !n.isSilent()
	return answers && !n.Witness && !n.isUnserved()
}

// concludeClients corrects a conclusion that takes the clients' connections for granted.
func (s *assessment) concludeClients() {
	var deadAddresses []string
	hidden := s.namesOf(func(n assessedNode) bool { return n.runs }) // Only this node can't see what they hold.
	for _, address := range s.Addresses {
		if address.Unserved && !slices.Contains(hidden, address.Node) {
			deadAddresses = append(deadAddresses, address.Address)
		}
	}
	deadNodes := s.namesOf(assessedNode.isUnserved)
	if len(deadNodes)+len(deadAddresses) == 0 {
		return
	}
	noNode := !slices.ContainsFunc(s.Nodes, assessedNode.takesClients)
	noAddress := len(deadAddresses) > 0 && len(deadAddresses) == len(s.Addresses)
	condition := conditionUnavailable
	switch {
	case noNode:
		s.Summary = "pulls and pushes fail, since clients can't connect to any node"
	case noAddress:
		s.Summary = "pulls and pushes fail, since clients can't connect to any floating address"
	default:
		s.Summary = fmt.Sprintf("clients can't connect to %s; apart from that, %s", listOf(slices.Concat(deadNodes, deadAddresses), "or"), s.Summary)
		condition = conditionPartial
	}
	if gone := s.Blobs.Gone(); gone > 0 && condition == conditionUnavailable {
		s.Summary += fmt.Sprintf("; %d blobs are gone", gone)
	}
	if !slices.Contains([]string{conditionRescue, string(cluster.HealthLosing), conditionUnavailable}, s.Condition) {
		s.Condition = condition
	}
	if noNode || noAddress || slices.Contains(deadNodes, s.Node) {
		s.Works = &cluster.Works{Quorum: s.Works.Quorum, Repair: s.Works.Repair}
	}
	s.Remedy = cmp.Or(s.Remedy, s.connectionRemedy())
}

func (s *assessment) connectionRemedy() string {
	if at := slices.IndexFunc(s.Nodes, assessedNode.isUnserved); at >= 0 {
		return fmt.Sprintf("mend node %s, since %s", s.Nodes[at].ID, s.Nodes[at].Unserved)
	}
	return "start atoll-address on the nodes, or mend what else the problems say of the floating addresses"
}
