package metadata

import (
	"errors"
	"fmt"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/proto"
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

// Definitions returns all of them by this node's state, in the order in which a restore adds them. A restore relies on the projects being first.
func (s *Store) Definitions() (all []Definition, err error) {
	define := func(kind, name string, record pb.Message) {
		encoded, encodeErr := pb.Marshal(record)
		all, err = append(all, Definition{kind, name, encoded}), errors.Join(err, encodeErr)
	}
	if err := s.VisitLocalProjects(func(p *proto.Project) { define(DefinesProject, p.GetName(), p) }); err != nil {
		return nil, fmt.Errorf("read projects: %w", err)
	}
	for _, signer := range s.LocalSigners() {
		define(DefinesSigner, signer.GetName(), signer)
	}
	for _, upstream := range s.LocalUpstreams() {
		define(DefinesUpstream, upstream.GetName(), upstream)
	}
	if err := s.defineGates(define); err != nil {
		return nil, fmt.Errorf("read admissions: %w", err)
	}
	for _, group := range s.LocalEdgeGroups() {
		define(DefinesEdges, group.GetName(), &proto.EdgeGroup{
			Name: group.GetName(), Open: group.GetOpen(), OfflineMs: group.GetOfflineMs(), Warmers: group.GetWarmers(), Rules: group.GetRules(), Images: group.GetImages(),
		})
	}
	for _, mirror := range s.LocalMirrors() {
		progress, err := s.MirrorProgress(mirror)
		if err != nil {
			return nil, fmt.Errorf("read mirror %s: %w", mirror.GetName(), err)
		}
		define(DefinesMirror, mirror.GetName(), &proto.PutMirror{Mirror: mirror, Source: progress.GetSource()})
	}
	if state, err := s.LocalAdvisories(); err != nil {
		return nil, fmt.Errorf("read the feed of advisories: %w", err)
	} else if feed := state.GetActive(); feed != nil {
		define(DefinesFeed, feed.GetDigest(), feed)
	}
	for _, hook := range s.LocalWebhooks() {
		define(DefinesWebhook, hook.GetName(), hook)
	}
	uses, useErr := s.accountUseBatches()
	for _, batch := range uses {
		define(DefinesAccountUse, "from "+batch.GetUses()[0].GetName(), batch)
	}
	return all, errors.Join(err, useErr)
}
