package node

import (
	"context"
	"errors"
	"fmt"

	"github.com/prometheus/client_golang/prometheus"
	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/operator"
)

// capabilities is the one place where a capability joins the node. Each entry comes from a file of its own.
// CONTRIBUTING.md has the checklist for a new one.
func (p *parts) capabilities(operations *operator.Operations) capabilities {
	return capabilities{
		p.networkCapability(),
		p.shortageCapability(),
		p.backupCapability(operations),
		p.retentionCapability(),
		p.listingCapability(),
		p.trendCapability(),
		p.projectCapability(operations),
		permissionCapability(operations),
		p.gateCapability(operations),
		p.admissionCapability(),
		p.signerCapability(operations),
		p.upstreamCapability(operations),
		p.webhookCapability(operations),
		p.mirrorCapability(operations),
		p.edgeCapability(operations),
		p.advisoryCapability(operations),
		p.importCapability(operations),
		p.inventoryCapability(operations),
		p.applyCapability(operations),
		p.accountUseCapability(),
	}
}

// capability is what a feature adds to a node. It sets only the fields that it needs.
type capability struct {
	// routes adds its routes to the API.
	routes func(*api.API)
	// metrics are exported by every node.
	metrics []prometheus.Collector
	// problems returns its lines for the status: problems make the cluster degraded, and notes don't. It must work without a quorum.
	problems func(context.Context) (problems, notes []string, err error)

	// serve runs on every node from its start, and work on every node but a witness once it is a member. They return nil when
	// their context ends. An error ends the node.
	serve, work func(context.Context) error
	// lead has the duties that run side by side while this node leads. They can be cut off at any point, and the next leader continues.
	lead []func(context.Context)

	// restore adds one of a backup's definitions (metadata.Definition) of the kind restores. If the cluster has one of that name,
	// it returns nil or metadata.ErrChanged.
	restores string
	restore  func(ctx context.Context, record []byte) error
}

type capabilities []capability

// register adds their routes and metrics, and their parts of the status and of restores.
func (all capabilities) register(a *api.API, metrics prometheus.Registerer, operations *operator.Operations) {
	operations.Problems, operations.RestoreDefinition = all.problems, all.restore
	for _, c := range all {
		if c.routes != nil {
			c.routes(a)
		}
		metrics.MustRegister(c.metrics...)
	}
}

func (all capabilities) problems(ctx context.Context) (problems, notes []string, err error) {
	for _, c := range all {
		if c.problems != nil {
			moreProblems, moreNotes, moreErr := c.problems(ctx)
			problems, notes, err = append(problems, moreProblems...), append(notes, moreNotes...), errors.Join(err, moreErr)
		}
	}
	return problems, notes, err
}

func (all capabilities) restore(ctx context.Context, kind string, record []byte) error {
	for _, c := range all {
		if c.restore != nil && c.restores == kind {
			return c.restore(ctx, record)
		}
	}
	return fmt.Errorf("%w: this node can't restore a %s: use a node with the release that made the backup, or a later one", metadata.ErrInvalid, kind)
}

// duties returns what the leader does for them.
func (all capabilities) duties() (duties []func(context.Context)) {
	for _, c := range all {
		duties = append(duties, c.lead...)
	}
	return duties
}

// decodeDefinition reads a backup's record for a capability's restore.
func decodeDefinition(record []byte, into pb.Message) error {
	if err := pb.Unmarshal(record, into); err != nil {
		return fmt.Errorf("%w: the backup's record can't be decoded: %w", metadata.ErrInvalid, err)
	}
	return nil
}
