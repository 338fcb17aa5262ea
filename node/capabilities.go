package node

import (
	"net/url"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/node/security/signers"
)

// openCapabilities is the one place where a capability joins the node. Each comes from a file of its own.
// CONTRIBUTING.md has the checklist for a new one. public is the registry's URL; nil if none is set.
func (p *parts) openCapabilities(a *api.API, public *url.URL) (capabilities, error) {
	c := &p.core
	timeline, timelineCapability := p.openTimeline()
	refiller, refillCapability := openRefills(c, timeline, p.operations)
	backupCapability := backupCapability(c, p.backups, refiller, p.operations) // The sources are tried in the order of these calls.
	upstreams, upstreamCapability, err := openUpstreams(c, refiller, p.metrics)
	if err != nil {
		return nil, err
	}
	feed, eventCapability := openEvents(c, a)
	hooks, webhookCapability := openWebhooks(c, feed, public, p.operations)
	space, retentionCapability := openRetention(c)
	verifier := signers.New(c.store, c.blobs)
	inventory, inventoryCapability := openInventory(c, p.layerReader)
	finder, advisoryCapability := openAdvisories(c, inventory, verifier, p.operations)
	gatekeeper, gateCapability := openGates(c, upstreams, verifier, finder, inventory.Hurry)
	p.operations.Addresses = p.floating.Local
	p.operations.Space = space
	p.operations.Previewer = gatekeeper

	// The status lists problems in this order.
	return capabilities{
		haltCapability(c, p.halts),
		refillCapability,
		scrubCapability(c),
		noteCapability(p.notes),
		eventCapability,
		operatorCapability(p.operations),
		contentCapability(c, upstreams, verifier, inventory, gatekeeper, finder),
		networkCapability(p.health, p.blobs),
		distrustCapability(p.credentials.TLS()),
		addressCapability(c, p.floating),
		shortageCapability(p.shortages, p.blobs),
		p.optionalCapability(),
		stateFileCapability(c, p.compactor),
		c.contained("backups", backupCapability),
		c.contained("other sites", standbyCapability(c, refiller, p.issuer, &p.upgrades.Standbys)),
		clientPathCapability(c, p.prober),
		freezeCapability(c),
		tombstoneCapability(c),
		retentionCapability,
		c.contained("running images", runningCapability(c, upstreams, gatekeeper)),
		shareCapability(c, &p.pressure),
		clockCapability(c),
		timelineCapability,
		registryCACapability(c, p.issuer),
		keyCapability(c, p.issuer),
		sealCapability(c, p.sealer),
		passwordHashCapability(c),
		c.contained("the audit export", p.auditExportCapability()),
		listingCapability(c),
		trendCapability(c, p.operations),
		projectCapability(c, gatekeeper, p.operations),
		permissionCapability(p.operations),
		c.contained("the issuers' keys", issuerCapability(c, p.logins.issuerKeys)),
		c.contained("gates", gateCapability),
		patternCapability(c, a),
		signerCapability(c, verifier, gatekeeper),
		upstreamCapability,
		c.contained("the watch of upstreams", sightingCapability(c, upstreams)),
		c.contained("webhooks", webhookCapability),
		c.contained("mirrors", mirrorCapability(c, refiller)),
		edgeCapability(c, refiller, gatekeeper),
		c.contained("advisories", advisoryCapability),
		importCapability(c, p.operations),
		inventoryCapability,
		applyCapability(c, space, hooks, p.logins.issuerKeys, p.operations),
		accountUseCapability(c),
	}, nil
}
