package vulnerabilities

import (
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/tasks"
)

// LoadAdvisories is the route that starts to load a feed.
var LoadAdvisories = api.Op[api.Body[Load], tasks.Task]{
	ID: "loadAdvisories", Method: "POST", Path: "/advisories",
	Needs: api.NeedsOperate, On: api.InHandler("source"), Audit: "advisories load", OwnAudit: true,
	Summary: "Start to load a feed of advisories, and to activate it. This is a task of the node that answers.",
}
