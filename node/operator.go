package node

import (
	"context"
	"net"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"

	"github.com/atollregistry/atoll/gateway"
	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/access"
	"github.com/atollregistry/atoll/node/operator"
	"github.com/atollregistry/atoll/node/operator/socket"
	"github.com/atollregistry/atoll/node/operator/task"
	"github.com/atollregistry/atoll/node/settings"
	atoll "github.com/atollregistry/atoll/proto"
)

// newOperations returns what an operator can do through this node.
func (p *parts) newOperations() *operator.Operations {
	return &operator.Operations{
		Trail: p.trail, Store: p.store, External: access.ExternalIdentitiesOf(p.cfg.Auth), Now: p.peers.Now, Workloads: &p.logins.workloads,
		Gateway:  &p.untraced,
		Recorder: p.logins.recorder, Directory: p.logins.directory, Htpasswd: p.logins.htpasswd, Guesses: &p.logins.guesses, Address: p.registryAddress,
		SessionLife: p.cfg.Auth.SessionLife, SessionIdle: p.cfg.Auth.SessionIdle,
		NoPasswords: p.cfg.Auth.RefusePasswords == settings.RefuseEverybody, MinPasswordLength: p.cfg.Auth.MinPasswordLength,
		Self: p.self, Machine: p.machine, Replica: p.replica, Blobs: p.blobs, Peers: p.peers, Ready: p.ready.forWrites, Upgrades: p.upgrades,
		Registry: gateway.AsOperator(&p.handler), Certificates: p.certificates, ProxyNotes: &p.proxyNotes, Followed: p.followed,
		Warnings: p.cfg.Doubts, ConfigFault: p.configFault, Counted: &operator.Counts{}, DownAfter: p.cfg.DownAfter, AuditPulls: p.cfg.Audit.Pulls,
		CheckRestart: p.checkRestart,
		Tasks:        task.New(p.self.Name, p.component("task")),
		Logins:       p.logins.sources, TracingNotes: p.tracing.Notes, Join: p.cfg.Join, MeasureLink: p.health.MeasureLink,
	}
}

func operatorCapability(operations *operator.Operations) capability {
	return capability{
		routes: func(a *api.API) {
			operations.Register(a)
			operations.RegisterOwn(a)
		},
		rpc:     func(server *grpc.Server) { atoll.RegisterOperationsServer(server, operations.Service()) },
		metrics: []prometheus.Collector{operations.Metrics(), operations.SecretMetrics()},
		serve:   operations.Counted.Run,
	}
}

// operatorContext names who is behind the requests on the operator's socket.
func operatorContext(ctx context.Context, conn net.Conn) context.Context {
	return socket.WithCaller(metadata.WithAccount(ctx, string(login.MethodOperator)), conn)
}
