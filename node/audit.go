package node

import (
	"context"
	"fmt"
	"io"
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/gateway/access/audit"
	"github.com/atollregistry/atoll/node/access/auditexport"
	"github.com/atollregistry/atoll/node/health/scrape"
)

// openAudit opens the audit log; nil if there is none.
func (p *parts) openAudit() (log *audit.AuditLog, err error) {
	cfg := p.cfg.Audit
	if cfg.Syslog != "" {
		server := auditexport.Syslog{Address: cfg.SyslogAddress(), Node: p.cfg.Name, TLS: cfg.SyslogTLS, Network: p.network}
		p.auditQueues = append(p.auditQueues, auditexport.NewQueue("audit.syslog", &server))
	}
	if cfg.Journal {
		p.auditQueues = append(p.auditQueues, auditexport.NewQueue("audit.journal", &auditexport.Journal{}))
	}
	switch {
	case cfg.File != "":
		log, err = audit.Open(cfg.File, p.cfg.Name, p.component("audit"))
	case len(p.auditQueues) > 0:
		log = audit.New(io.Discard, p.cfg.Name, p.component("audit"))
	default:
		return nil, nil
	}
	if p.unlessMember(err) != nil {
		return nil, fmt.Errorf("audit.file: %w", err)
	}
	var takers []func(string)
	for _, queue := range p.auditQueues {
		takers = append(takers, queue.Add)
		p.optionals.others = append(p.optionals.others, queue.Problem)
	}
	log.CopyTo(takers...)
	p.closers = append(p.closers, func() error {
		if err := log.Close(); err != nil {
			p.log.Warn().Err(err).Msg("stopping without closing the audit log")
		}
		return nil
	})
	return log, nil
}

// auditExportCapability sends audit records to syslog and to the journal.
func (p *parts) auditExportCapability() capability {
	export := func(out scrape.Output) {
		var dropped uint64
		for _, queue := range p.auditQueues {
			dropped += queue.Dropped.Load()
		}
		out.Counter("atoll_audit_dropped_records_total", "Audit records that were dropped, since syslog or the journal did not take them.").Set(float64(dropped))
	}
	send := func(ctx context.Context) error {
		var senders sync.WaitGroup
		for _, queue := range p.auditQueues {
			run := func(ctx context.Context) { queue.Run(ctx, p.component("audit")) }
			senders.Go(func() { loop.Keep(ctx, run) })
		}
		senders.Wait()
		return nil
	}
	return capability{metrics: []prometheus.Collector{scrape.Func(export)}, serve: send}
}
