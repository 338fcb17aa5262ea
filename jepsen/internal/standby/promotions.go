package standby

import (
	"context"
	"fmt"
	"net/http"

	"github.com/atollregistry/atoll/jepsen/cluster"
)

// contestedTag gets an image at each site while both take writes.
const contestedTag = "contested"

// insist repeats a step until it succeeds. It is an anomaly if it never does.
func (r *run) insist(ctx context.Context, what string, step func() error) error {
	if err := r.primary.Eventually(ctx, cluster.SettleTimeout, what, step); err != nil {
		r.find("not recovered: %v", err)
		return err
	}
	r.Cluster.Log("%s", what)
	return nil
}

// promote swaps the roles while the clients work, and then stops them. It counts only if a fault has lasted throughout.
func (r *run) promote(ctx context.Context, force bool, proof string) error {
	before := r.damage()
	err := r.insist(ctx, fmt.Sprintf("the standby is promoted (force: %t)", force), func() error {
		request := map[string]any{"force": force}
		return r.standby.leadingNode(ctx).call(ctx, r.admin, http.MethodPost, "/standby/promote", request, nil)
	})
	if err != nil {
		return err
	}
	if r.damage().hasLastedSince(before) {
		r.count(proof)
	}
	r.stopClients()
	r.primary, r.standby = r.standby, r.primary
	return nil
}

// switchAsPlanned needs a quorum at both sites, and the link between them.
func (r *run) switchAsPlanned(ctx context.Context) error {
	if err := r.promote(ctx, false, switched); err != nil {
		return err
	}
	r.checkRefusesPushes(ctx, r.standby.leadingNode(ctx))
	if err := r.audit(ctx); err != nil {
		return err
	}
	r.startClients(ctx)
	return nil
}

func (r *run) audit(ctx context.Context) error {
	return r.insist(ctx, "the primary has answered for every image", func() error { return r.checkKept(ctx, r.primary.leadingNode(ctx)) })
}

// failOver promotes by force behind a cut link, while the old primary takes writes. Then that is killed.
func (r *run) failOver(ctx context.Context) error {
	if err := r.catchUp(ctx); err != nil { // The last switch began a new copy.
		r.find("not recovered: %v", err)
		return err
	}
	r.Cluster.Log("cut the link between the sites, and kill the leader of the standby")
	if err := r.linkSites(cut); err != nil {
		return err
	}
	if err := r.standby.leader(ctx).Kill(); err != nil {
		return err
	}
	if err := r.pushContested(ctx); err != nil {
		return err
	}
	if !sleep(ctx, faultTime) {
		return ctx.Err()
	}
	if err := r.promote(ctx, true, forced); err != nil {
		return err
	}
	if err := r.pushContested(ctx); err != nil {
		return err
	}
	r.startClients(ctx)
	r.Cluster.Log("kill all nodes of the old primary")
	if err := r.standby.killAll(); err != nil {
		return err
	}
	return r.heal(ctx)
}

func (r *run) pushContested(ctx context.Context) error {
	i := r.newImage(openProject, contestedTag)
	return r.insist(ctx, "the primary has taken an image that the other site lacks", func() error {
		r.push(ctx, r.primary.leadingNode(ctx), i)
		if !i.acknowledged.Load() {
			return fmt.Errorf("the push of %s has failed", i.digest)
		}
		return nil
	})
}

// comeBack makes the old primary a standby, without force.
func (r *run) comeBack(ctx context.Context) error {
	if err := r.insist(ctx, "the old primary is fenced", func() error { return r.requireFenced(ctx) }); err != nil {
		return err
	}
	r.checkRefusesPushes(ctx, r.standby.leadingNode(ctx))
	follow := func() error {
		return r.standby.comparingNode(ctx).call(ctx, r.admin, http.MethodPost, "/standby/follow", r.followRequest(), nil)
	}
	if err := follow(); err != nil {
		r.Cluster.Log("before the rescue, %v", err)
	} else {
		r.find("lost: the old primary follows without force, although only it has some images")
	}
	if err := r.insist(ctx, "the old primary's images are rescued", func() error { return r.rescue(ctx) }); err != nil {
		return err
	}
	return r.insist(ctx, "the old primary follows", follow)
}

func (r *run) rescue(ctx context.Context) error {
	var report struct{ Counts map[string]int }
	leader := r.standby.comparingNode(ctx)
	if err := leader.call(ctx, r.admin, http.MethodPost, "/standby/rescue", map[string]any{}, &report); err != nil {
		return err
	}
	r.Cluster.Log("the rescue reports %v", report.Counts)
	return nil
}

func (r *run) requireFenced(ctx context.Context) error {
	var status struct{ Role string }
	if err := r.standby.leadingNode(ctx).call(ctx, r.admin, http.MethodGet, "/standby", nil, &status); err != nil {
		return err
	}
	if status.Role != "fenced" {
		return fmt.Errorf("its role is %s", status.Role)
	}
	return nil
}
