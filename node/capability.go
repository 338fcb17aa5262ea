package node

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"
	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/gateway"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/web/cite"
	"github.com/atollregistry/atoll/metadata"
)

// capability is what a feature adds to a node. It sets only the fields that it needs.
type capability struct {
	// routes adds its routes to the API.
	routes func(*api.API)
	// rpc adds its services for other nodes.
	rpc func(*grpc.Server)
	// gateway sets its hooks in the gateway's configuration.
	gateway func(*gateway.Config)
	// middleware wraps the handler of the registry port.
	middleware func(http.Handler) http.Handler
	// metrics are exported by every node.
	metrics []prometheus.Collector
	// problems returns its lines for the status: problems make the cluster degraded, and notes don't. It must work without a quorum.
	problems func(context.Context) (problems, notes []string, err error)
	// manual is the section that explains its problems, like docs/backup.md#verify.
	manual string

	// serve runs on every node from its start, and work on every node but a witness once it is a member of a cluster
	// that serves (metadata.ServedLevel). They return nil when their context ends. An error ends the node.
	serve, work func(context.Context) error
	// lead has the duties that run side by side while this node leads. They can be cut off at any point, and the next leader continues.
	lead []func(context.Context)

	// restorers add a backup's definitions (metadata.Definition), by their kind.
	restorers map[string]restorer
	// endStreams ends its endless requests when the node begins to stop.
	endStreams func()
	// close releases what it holds, once nothing runs any more.
	close func() error
}

type capabilities []capability

// register connects the capabilities with the node's servers, its status and its restores.
func (p *parts) register(a *api.API, cfg *gateway.Config) {
	p.operations.Problems = p.capabilities.problems
	p.operations.RestoreDefinition = p.capabilities.restore
	for _, c := range p.capabilities {
		if c.routes != nil {
			c.routes(a)
		}
		if c.rpc != nil {
			c.rpc(p.rpc)
		}
		if c.gateway != nil {
			c.gateway(cfg)
		}
		if c.close != nil {
			p.closers = append(p.closers, c.close)
		}
		p.metrics.MustRegister(c.metrics...)
	}
}

func (all capabilities) problems(ctx context.Context) (problems, notes []string, err error) {
	for _, c := range all {
		if c.problems != nil {
			moreProblems, moreNotes, moreErr := c.problems(ctx)
			for _, problem := range moreProblems {
				problems = append(problems, cite.Manual(problem, c.manual))
			}
			notes = append(notes, moreNotes...)
			err = errors.Join(err, moreErr)
		}
	}
	return problems, notes, err
}

func (all capabilities) restore(ctx context.Context, kind string, record []byte) error {
	for _, c := range all {
		if restore, ok := c.restorers[kind]; ok {
			return restore(ctx, record)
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

// restorer adds one record of a backup. If the cluster has one of that name, it returns nil or metadata.ErrChanged.
type restorer func(ctx context.Context, record []byte) error

// restoreWith returns a restorer that decodes the record and passes it to add.
func restoreWith[R pb.Message](store *metadata.Store, add func(context.Context, *metadata.Store, R) error) restorer {
	return func(ctx context.Context, encoded []byte) error {
		var none R
		record := none.ProtoReflect().New().Interface().(R)
		if err := pb.Unmarshal(encoded, record); err != nil {
			return fmt.Errorf("%w: the backup's record can't be decoded: %w", metadata.ErrInvalid, err)
		}
		store.SealKeys().OpenFields(record)
		return add(ctx, store, record)
	}
}
