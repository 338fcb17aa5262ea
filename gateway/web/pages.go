package web

import (
	"net/http"

	"github.com/atollregistry/atoll/gateway/api/access"
)

// addPages lists all pages. A new page is added here, to helpTopics, to menuSections if it has a tab, and to done if it has forms.
func (p *Pages) addPages() {
	p.withForms("repository", p.showRepository, p.changeRepository)
	p.withForms("image", p.showImage, p.deleteImage)
	p.withForms("restore", p.showRestore, p.restore)
	p.withForms("projects", p.showProjects, p.createProject)
	p.withForms("activity", p.showActivity, p.undo)
	p.withForms("webhooks", p.showWebhooks, p.createWebhook)
	p.withForms("webhook", p.showWebhook, p.controlWebhook)
	p.withForms("retention", p.showRetention, p.runRetention)
	p.withForms("running", p.showRunning, p.removeReporter)
	p.withForms("uploads", p.showUploads, p.cancelUploads)
	p.withForms("signers", p.showSigners, p.changeSigners)
	p.withForms("issuers", p.showIssuers, p.changeIssuers)
	p.withForms("gates", p.showGates, p.changeRulings)
	p.withForms("advisories", p.showAdvisories, p.controlAdvisories)
	p.withForms("inventory", p.showInventory, p.retryLayers)
	p.withForms("cluster", p.showCluster, p.controlCluster)
	p.withForms("upgrade", p.showUpgrade, p.controlUpgrade)
	p.withForms("garbage", p.showGarbage, p.collectGarbage)
	p.withForms("tasks", p.showTasks, p.controlTasks)
	p.withForms("settings", p.showSettings, p.changeSetting)
	p.withForms("mirrors", p.showMirrors, p.createMirror)
	p.withForms("mirror", p.showMirror, p.controlMirror)
	p.withForms("import", p.showImport, p.startImport)
	p.withForms("invitation", p.showInvitation, p.acceptInvitation)
	p.withForms("project", p.showProject, p.changeProject)
	p.withForms("edges", p.showEdges, p.changeEdges)
	p.withForms("standbys", p.showStandbys, p.changeStandbys)
	p.withForms("tokens", p.showTokens, p.changeTokens)
	p.withForms("tombstones", p.showTombstones, p.liftTombstones)
	p.withForms("me", p.showOwn, p.changeOwn)
	p.withForms("upstreams", p.showUpstreams, p.changeUpstreams)
	for _, a := range []accountsPage{{p, "accounts", "user"}, {p, "robots", "robot"}} {
		p.withForms(a.page, a.showAccounts, a.change)
	}
	for name, show := range map[string]http.HandlerFunc{
		"{$}": p.showHome, "static/": serveStatic, "repositories": p.showRepositories, "compare": p.showComparison, "usage": p.showUsage,
		"waiting":  p.showSighted,
		"packages": p.showPackages, "vulnerabilities": p.showVulnerabilities, "find": p.showFind,
		"history": leadToActivity, "log": leadToActivity,
		"activity.csv": p.sendActivity, "history.csv": p.sendActivity, // Scripts may not follow a redirect.
		"policy": p.showPolicy, "check": p.showCheck, "access-to": p.showAccess, "groups": p.showGroups, "departure": p.serveDeparture,
		"login": p.offerLogin, "sso": p.goToIssuer, Callback: p.comeBack, "code": p.offerCode,
		"apply": p.showApply, "dump": p.sendDump, "keys": p.showKeys, "help": p.showHelp,
	} {
		p.handle(http.MethodGet, name, show)
	}
	for name, submit := range map[string]http.HandlerFunc{ // These forms show their own failures.
		"copy": p.copyImage, "policy": p.changePolicy, "apply": p.applyText, "departure": p.serveDeparture,
		"login": p.logIn, "logout": p.logOut, "logins": p.endLogins, "code": p.makeCode,
	} {
		p.handle(http.MethodPost, name, submit)
	}
}

var menuSections = []menuSection{
	{"home", "Home", []tab{{"./", "Home", toEverybody}}},
	{"projects", "Projects", []tab{{"projects", "Projects", toEverybody}}},
	{"activity", "Activity", []tab{{"activity", "Activity", toUsers}, {"webhooks", "Webhooks", toAdmins}}},
	{"storage", "Storage", []tab{{"usage", "Usage", toUsers}, {"retention", "Retention", toUsers}, {"running", "Running", toUsers}, {"uploads", "Uploads", toAdmins}}},
	{"security", "Security", []tab{
		{"find", "Findings", toEverybody},
		{"signers", "Signers", toUsers},
		{"gates", "Gates", toUsers},
		{"advisories", "Advisories", toOperators},
		{"inventory", "Inventory", toOperators},
		{"keys", "Keys", toOperators},
		{"tombstones", "Tombstones", toOperators},
	}},
	{"cluster", "Cluster", []tab{
		{"cluster", "Nodes", toOperators}, {"edges", "Edges", toOperators}, {"standbys", "Standbys", toOperators},
		{"upgrade", "Upgrade", toOperators}, {"garbage", "Garbage", func(who access.Me) bool { return who.Operates }},
		{"tokens", "Join tokens", toOperators},
		{"tasks", "Tasks", toOperators}, {"settings", "Settings", toOperators}, {"apply", "Dump and apply", toOperators},
	}},
	{"access", "Access", []tab{
		{"accounts", "Users", toOperators}, {"robots", "Robots", toAdmins}, {"groups", "Groups", toOperators}, {"policy", "Policy", toOperators},
		{"issuers", "Issuers", toOperators}, {"check", "Check access", toOperators},
	}},
	{"registries", "Registries", []tab{
		{"upstreams", "Upstreams", toOperators}, {"mirrors", "Mirrors", toOperators}, {"waiting", "Waiting and withdrawn", toOperators},
		{"import", "Import", toOperators},
	}},
}

// helpTopics has the section of the manual for each template, and for some of their tabs.
var helpTopics = map[string]string{
	"access-to":          "access#who-has-access",
	"accounts":           "access#users",
	"activity":           "undo",
	"advisories":         "vulnerabilities#load-a-feed",
	"apply":              "apply",
	"check":              "access#who-has-access",
	"cluster":            "operations",
	"code":               "push#log-in-with-single-sign-on",
	"compare":            "vulnerabilities#list-packages-or-export-an-sbom",
	"departure":          "access#when-somebody-leaves",
	"diagnosis":          "upstreams#when-something-fails",
	"edges":              "edges",
	"fault":              "troubleshooting",
	"find":               "vulnerabilities#find-images-by-cve-or-package",
	"garbage":            "space#garbage-collection",
	"gates":              "gates",
	"groups":             "access#groups",
	"help":               "readme",
	"home":               "readme#use",
	"image":              "web-ui#browse-tags-and-images",
	"import":             "moving",
	"inventory":          "vulnerabilities#when-a-layer-is-not-examined",
	"invitation":         "access#users",
	"issuers":            "workloads",
	"keys":               "keys",
	"login":              "refused#the-login-fails",
	"me":                 "push#use-an-access-token-instead-of-your-password",
	"mirror":             "mirrors",
	"mirrors":            "mirrors",
	"packages":           "vulnerabilities#list-packages-or-export-an-sbom",
	"policy":             "access#the-policy",
	"project":            "projects",
	"project Members":    "projects#members",
	"project Robots":     "projects#robots",
	"project Rules":      "projects#immutable-tags-and-retention",
	"project Settings":   "projects#visibility",
	"project Usage":      "quotas",
	"project Webhooks":   "webhooks",
	"projects":           "projects",
	"repositories":       "web-ui#search",
	"repository":         "push",
	"repository-deleted": "undo#restore-a-deleted-repository",
	"restore":            "undo#restore-a-deleted-image",
	"retention":          "retention",
	"robots":             "access#robots",
	"settings":           "operations#settings-of-the-whole-cluster",
	"signers":            "signatures",
	"deletion":           "undo",
	"standbys":           "standby",
	"tasks":              "backup#verify",
	"tokens":             "operations#add-a-node",
	"tombstones":         "undo#tombstones",
	"upgrade":            "upgrade",
	"running":            "running",
	"uploads":            "limits#unfinished-uploads",
	"upstreams":          "upstreams",
	"waiting":            "hijacks",
	"usage":              "space#usage",
	"vulnerabilities":    "vulnerabilities#show-an-images-vulnerabilities",
	"webhook":            "webhooks",
	"webhooks":           "webhooks",
}

// done are the sentences after a form, by what the address says: no text from there gets into a page.
var done = map[string]string{
	"maintain": "Maintenance has begun: the node may be stopped.", "unmaintain": "Maintenance has ended.",
	"drain": "Drain started: the node's shards move to other nodes.", "undrain": "Drain cancelled.", "remove": "Node removed.",
	"abandon": "The restore is abandoned. What it has restored stays.",
	"freeze":  "The registry is frozen.", "unfreeze": "Images can be pushed and deleted again.", "backup": "Backup started.",
	"compact": "Compaction started: the nodes take turns.",
	"scrub":   "Scrub started on all nodes.", "collect": "Garbage collected.", "removed": "Account removed.",
	"policy": "Policy applied on all nodes.", "password": "Password changed. Log in with the new one.",
	"secret": "Secret revoked.", "session": "Session ended.", "token": "Join token revoked.",
	"mirror-save": "Mirror saved.", "mirror-remove": "Mirror removed.", "mirror-pause": "Mirror paused.", "mirror-resume": "Mirror resumed.", "mirror-run": "Run started.",
	"gate-ban": "Image banned on all nodes.", "gate-except": "Exception added.", "gate-revoke": "Revoked.",
	"project-add": "Project created.", "project-save": "Settings saved.", "project-remove": "Project removed.",
	"member-add": "Member added.", "member-role": "Role changed.", "member-remove": "Member removed.", "member-leave": "You have left the project.",
	"robot-add": "Robot added.", "robot-secret": "Secret created.", "robot-disable": "Robot disabled.", "robot-enable": "Robot enabled.", "robot-remove": "Robot removed.",
	"immutable-add": "Rule saved.", "retention-add": "Rule saved.", "rule-remove": "Rule removed.", "rules-save": "Rules saved.", "gate-save": "Gate saved.",
	"edges-save": "Group saved.", "edges-remove-group": "Group removed.", "edges-remove": "Edge removed.", "edges-revoke": "Token revoked.",
	"edges-rotate": "The group has a new key.",
	"edges-warm":   "The edges fetch the image.", "edges-stop": "The image is no longer kept warm.", "edges-rule": "Rule added.", "edges-remove-rule": "Rule removed.",
	"standby-remove": "Standby removed.", "standby-promote": "This cluster is the primary now. Point the registry's name at it.",
	"standby-force": "This cluster is the primary now. The Cluster page says what is paused. Point the registry's name at it.",
	"signer-save":   "Signer saved.", "signer-remove": "Signer removed.",
	"issuer-add": "Issuer added. Make its groups members of projects.", "issuer-save": "Issuer saved.", "issuer-remove": "Issuer removed.",
	"inventory-retry": "The layers will be read anew.",
	"advisories-load": "Load started. It shows here once the feed is active.", "advisories-unload": "Advisories unloaded.", "advisories-schedule": "Schedule saved.",
	"import": "Import started.", "copy": "Image copied.",
	"webhook-save": "Webhook saved.", "webhook-remove": "Webhook removed.", "webhook-pause": "Webhook paused: its events wait.", "webhook-resume": "Webhook resumed.",
	"webhook-test": "The endpoint took the test event.", "webhook-retry": "Retry started.", "webhook-discard": "Refused events discarded.",
	"upstream-save": "Upstream saved.", "upstream-remove": "Upstream removed.",
	"restore": "Restored.", "history": "History emptied.", "retention": "Retention started.", "setting": "Setting saved on all nodes.",
	"verify": "Verification started.", "refill": "Refill started.", "task": "Task ended.", "upload-cancel": "Done. These uploads are left.",
	"reporter-remove": "Reporter removed.", "tombstone-lift": "Tombstone lifted.",
	"hold": "Upgrade held: the cluster stays at its level.", "resume": "Upgrade resumed.", "finish": "The next level has begun.",
	"describe": "Description saved.", "tag": "Tag deleted.", "image": "Image deleted.", "repository": "Repository deleted.",
	"logins": "All logins of this user have ended.", "disabled": "Account disabled.",
}
