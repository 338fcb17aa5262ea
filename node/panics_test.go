package node

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/node/access/auditexport"
)

func TestPanicOfOptionalWorkShowsForAWhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, runs := &core{}, 0
		once := func(context.Context) {
			if runs++; runs == 1 {
				panic("an odd header")
			}
		}
		c.contained("mirrors", capability{lead: []func(context.Context){once}}).lead[0](t.Context())
		if problem := c.panics.problem(); runs != 2 || !strings.Contains(problem, "mirrors") || !strings.Contains(problem, "an odd header") {
			t.Errorf("after %d runs, the problem is %q", runs, problem)
		}
		time.Sleep(panicLasts)
		if problem := c.panics.problem(); problem != "" {
			t.Errorf("the problem stays: %s", problem)
		}
	})
}

// oddReceiver is a receiver of audit records that panics at its first connection.
type oddReceiver struct {
	auditexport.Receiver
	connections atomic.Int32
}

func (r *oddReceiver) Connect(context.Context) error {
	if r.connections.Add(1) == 1 {
		panic("an odd greeting")
	}
	return nil
}

func (*oddReceiver) Close() {}

func TestPanicOfTheAuditExportLeavesTheNodeServing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, receiver := &parts{}, &oddReceiver{}
		p.auditQueues = []*auditexport.Queue{auditexport.NewQueue("audit.syslog", receiver)}
		export := p.contained("the audit export", p.auditExportCapability())
		stop := loop.Start(t.Context(), func(ctx context.Context) { _ = export.serve(ctx) })
		time.Sleep(loop.PanicPause + time.Second)
		stop()
		if problem := p.panics.problem(); receiver.connections.Load() < 2 || !strings.Contains(problem, "an odd greeting") {
			t.Errorf("after %d connections, the problem is %q", receiver.connections.Load(), problem)
		}
	})
}
