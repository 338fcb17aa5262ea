package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"go/parser"
	"go/token"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
)

const module = "github.com/atollregistry/atoll"

// allowedImports are the arrows between the packages, each with its reason. What
// is not here is forbidden, above all blobstore -> metadata: shards do not need
// Raft, and what repair wants to know comes through an interface that node joins.
func allowedImports() map[string]map[string]string {
	return map[string]map[string]string{
		"cmd/atoll": {
			"cmd/atoll/mirrors":       "some keep up copies",
			"gateway/api/mirrors":     "for tests: the mirrors offered",
			"gateway/api/copies":      "and the copies",
			"cmd/atoll/serve/systemd": "the journal marks errors",

			"node/operator/access": "for tests: people have secrets of their own",
			"gateway/api/webhooks": "for tests: the webhooks offered",

			"cmd/atoll/cli":       "the program is made of commands",
			"cmd/atoll/serve":     "some run a node",
			"cmd/atoll/dev":       "or several",
			"cmd/atoll/cluster":   "some look after a cluster",
			"cmd/atoll/access":    "and those who use it",
			"cmd/atoll/contents":  "and what they push",
			"cmd/atoll/complete":  "shells know what they take",
			"cmd/atoll/manual":    "and so does man",
			"cmd/atoll/events":    "one tells what happens there",
			"cmd/atoll/benchmark": "one measures it",
			"cmd/atoll/upstreams": "some have it cache other registries",
			"cmd/atoll/moving":    "two bring images and carry them away",
			"gateway/transfer":    "for tests: what they report",
			"node":                "a node's end has a meaning for service managers",
			"node/upgrade":        "the program knows its release",
			"node/operator":       "for tests: the answers offered",
			"node/space":          "for tests: the cluster's settings offered",
			"cmd/atoll/config":    "for tests: the settings offered",
			"cmd/bench":           "for tests: the reports offered",
			"cmd/atoll/debug":     "one collects a bug report",
			"node/backup":         "for tests: the backups listed",
			"node/settings":       "and the settings shown",

			"gateway/api/contents":  "for tests: the answers offered",
			"gateway/api/events":    "and the events",
			"gateway/api/upstreams": "and the upstreams",
		},
		"cmd/atoll/input": {"gateway/textfile": "values come with quotes around them", "metadata/policy": "and sizes as in a policy"},
		"cmd/atoll/cli": {
			"node/operator/remote": "or a registry",
			"node/operator/socket": "each for so long",
			"gateway/api":          "whose lists have pages",
			"gateway/audit":        "and others' texts in them",
			"cmd/atoll/input":      "flags are explained by what they take",
			"node":                 "commands ask a node",
		},
		"cmd/atoll/moving": {
			"cmd/atoll/cli":                 "these are commands",
			"cmd/atoll/input":               "with paths and sizes",
			"cmd/atoll/dockersettings":      "settings move too",
			"gateway/transfer":              "they copy",
			"gateway/transfer/live":         "between registries",
			"gateway/transfer/layout":       "layouts",
			"gateway/transfer/distribution": "docker-registry's folder",
			"node/backup":                   "and backups",
			"node/transfers":                "or have a node do it",
			"node/operator":                 "as a task",
			"gateway/outbound":              "no request waits for ever",
			"gateway/redirect":              "or goes to another node",
			"gateway/reference":             "names of repositories",
			"gateway/textfile":              "passwords come as people have saved them",
			"node/operator/remote":          "the cluster is asked with a login",
			"node/operator/socket":          "or by a node's socket",
			"consensus/durable":             "an export survives a crash",
		},
		"cmd/atoll/config": {
			"node/settings":    "they are shown",
			"node/debug":       "without secrets",
			"cmd/atoll/input":  "settings have values",
			"gateway/textfile": "and come as people have saved them",
			"node":             "they are a node's",
		},
		"cmd/atoll/dockersettings": {
			"cmd/atoll/config": "they are YAML, too",
			"gateway/textfile": "as people have saved it",
			"gateway/headers":  "not all headers can be set",
		},
		"cmd/atoll/manual":        {"cmd/atoll/input": "it takes a folder"},
		"cmd/atoll/serve/systemd": {"node": "how it is", "node/pause": "between two looks", "consensus": "for tests: a state machine that hangs"},
		"cmd/atoll/serve": {
			"cmd/atoll/serve/systemd": "which may be told how the node is",

			"cmd/atoll/config": "a node has settings",
			"cmd/atoll/cli":    "these are commands",
			"cmd/atoll/input":  "what people try instead is explained",
			"node":             "they run it",
			"node/debug":       "and ask it",
			"node/settings":    "for its settings",
		},
		"cmd/atoll/dev": {
			"cmd/atoll/dev/balancer": "clients reach the nodes through it",
			"cmd/atoll/config":       "the nodes have settings",
			"cmd/atoll/cli":          "this is a command",
			"cmd/atoll/input":        "its flags are explained",
			"node":                   "it makes certificates, and asks the nodes",
		},
		"cmd/atoll/dev/balancer": {},
		"cmd/atoll/debug": {
			"cmd/atoll/cli":        "this is a command",
			"cmd/atoll/input":      "it takes a time",
			"cmd/atoll/config":     "and reads settings",
			"node":                 "of a node",
			"node/datafolder":      "whose folder it lists",
			"node/operator/socket": "which it asks",
			"node/operator/remote": "or a registry",
			"node/debug":           "what is a secret",
		},
		"cmd/atoll/cluster": {
			"gateway/api/contents": "how much history keeps",
			"node/space":           "plans of retention, and settings",
			"node/backup":          "which backups a folder has",
			"cmd/atoll/cli":        "these are commands",
			"cmd/atoll/input":      "they take and print sizes",
			"gateway/api":          "what the API refuses is no reason to ask again",
			"node":                 "they ask a node",
			"node/operator":        "for what it can do",
		},
		"cmd/atoll/contents": {
			"gateway/api/copies": "images are copied",

			"gateway/api":          "a refusal does not end a list of deletions",
			"metadata/policy":      "patterns are those of the policy",
			"cmd/atoll/cli":        "these are commands",
			"cmd/atoll/input":      "they print sizes",
			"gateway/api/contents": "they print the API's answers",
			"gateway/reference":    "and take images as people paste them",
		},
		"cmd/atoll/complete": {
			"cmd/atoll/cli":        "names are asked for",
			"gateway/api":          "some come in lists",
			"gateway/api/contents": "of repositories",
			"node":                 "others are those of nodes and accounts",
			"node/operator":        "and of tasks",
			"node/operator/remote": "or of registries",
		},
		"cmd/atoll/access": {
			"node/operator/access": "people have secrets of their own",
			"node/operator/remote": "people log in to a registry",
			"cmd/atoll/config":     "policies are YAML, too, and fail for the same reasons",
			"cmd/atoll/cli":        "these are commands",
			"cmd/atoll/input":      "they take times",
			"gateway/textfile":     "policies and passwords come as people have saved them",
			"node":                 "they ask a node",
			"node/operator":        "for what it can do",
		},
		"cmd/atoll/events": {
			"gateway/api/webhooks": "webhooks are sent them",
			"gateway/textfile":     "their secrets come as people have saved them",

			"cmd/atoll/input":    "it takes times",
			"cmd/atoll/cli":      "this is a command",
			"node/operator":      "it reads the feed",
			"gateway/api":        "which may end with an error",
			"gateway/api/events": "or has events",
		},
		"cmd/atoll/benchmark": {
			"cmd/atoll/cli":    "this is a command",
			"cmd/atoll/input":  "it takes sizes",
			"cmd/bench":        "which measures",
			"gateway/textfile": "passwords come as people have saved them",
		},
		"cmd/atoll/upstreams": {
			"cmd/atoll/cli":         "these are commands",
			"cmd/atoll/input":       "they print sizes",
			"gateway/api/upstreams": "and the answers of the API",
			"gateway/textfile":      "passwords come as people have saved them",
		},
		"cmd/atoll/proctest": {},
		"cmd/atoll/systemtest": {
			"gateway/transfer": "what an import reports",

			"cmd/atoll/dev":          "clusters for tests are started by it, and found by its file",
			"cmd/atoll/dev/balancer": "others get its balancer",
			"cmd/bench":              "reports",
			"node":                   "answers of nodes",
			"node/operator":          "and of operations",
		},
		"cmd/bench": {}, // a black box is measured from outside
		"cmd/performance": {
			"cmd/bench":             "runs of several servers in turns",
			"cmd/performance/floor": "the work that they can't leave out",
		},
		"cmd/performance/floor": {},
		"cmd/release":           {}, // it asks the program that it packs
		"cmd/screenshots": {
			"cmd/atoll/dev":       "the cluster in the pictures is started by it",
			"gateway/browsertest": "they are taken by a browser",
		},
		"cmd/simulate": {
			"gateway/redirect": "how crowds are dealt out",
			"blobstore":        "where shards go, and who repairs them, is its decision",
			"gateway":          "and what is hot, the gateway's",
			"blobstore/cache":  "the model of the cache is compared with it",
			"proto":            "extents",
		},
		"node": {
			"gateway/redirect":    "tells it which nodes can share a crowd",
			"gateway/mirror":      "the leader runs mirrors",
			"gateway/api/mirrors": "which operators manage",
			"gateway/api/copies":  "a node copies for its callers",
			"node/transfers":      "and imports",

			"gateway/webhook":      "a node sends events",
			"gateway/api/webhooks": "to whom its API is told",

			"node/space":           "what may go, goes",
			"gateway/login":        "and log in there",
			"gateway/api":          "the registry port has an API",
			"gateway/web":          "and pages",
			"node/transport":       "one port between the nodes",
			"node/transport/line":  "and its server for frequent calls",
			"node/peers":           "who of them is there",
			"node/membership":      "how they come in",
			"node/lineage":         "which cluster gives way",
			"node/upgrade":         "when the next level begins",
			"node/identity":        "who this node is to the others, and they to it",
			"node/datafolder":      "whose data a node has",
			"node/settings":        "what its operator has set",
			"node/operator":        "what its operator can do",
			"node/operator/access": "with accounts and the policy",
			"node/operator/trail":  "and where that is written down",
			"node/operator/socket": "and asks for it by",
			"node/backup":          "programs ask for backups by names of this package",
			"node/verify":          "and have blobs read back",
			"node/recovery":        "and recover clusters",
			"node/pause":           "between two looks",
			"node/task":            "operators start long work",
			"node/tracing":         "requests are traced",
			"node/debug":           "and bugs reported",
			"gateway":              "node puts the layers together",
			"gateway/connection":   "ends clients' connections",
			"gateway/headers":      "reads the operator's own headers",
			"gateway/limit":        "tells balancers how full it is",
			"gateway/proxies":      "and operators what is wrong with theirs",
			"gateway/api/contents": "and has the API show what the registry has",
			"gateway/api/events":   "and what has happened",
			"metadata":             "node puts the layers together",
			"blobstore":            "node puts the layers together",
			"consensus":            "node puts the layers together",
			"proto":                "heartbeats between nodes",

			"gateway/outbound":      "where a node may connect to",
			"gateway/upstream":      "it caches other registries",
			"gateway/api/upstreams": "which its API is told",
		},
		"node/transport/line": {"proto": "the heads of calls and answers"},
		"node/transport": {
			"node/transport/line": "the most frequent calls take it",
			"node/identity":       "every connection shows a certificate",
			"blobstore":           "links carry its shards",
			"proto":               "records of nodes, and the services between them",
		},
		"node/peers": {
			"node/transport": "nodes are asked over the cluster port",
			"node/lineage":   "and may be of a cluster that was recovered",
			"node/identity":  "their certificates are told of",
			"node/pause":     "between two looks",
			"metadata":       "what most clocks say",
			"blobstore":      "it is told who can hold shards",
			"proto":          "heartbeats",
		},
		"node/space": {
			"gateway/api":        "everybody sees the plan",
			"metadata":           "records, and commands that delete them",
			"metadata/policy":    "rules and quotas",
			"metadata/retention": "what the rules let go",
			"node/pause":         "between two looks",
			"proto":              "the cluster's settings",
		},
		"node/lineage": {"proto": "records of recoveries"},
		"node/task":    {"proto": "what nodes tell each other of tasks"},
		"node/pause":   {},
		"node/tracing": {"node/settings": "the collector", "node/upgrade": "spans name the release", "proto": "and the node", "metadata": "waits for its log are shown"},
		"node/debug":   {"node/settings": "they are shown", "node/operator/socket": "there", "metadata": "what is a secret"},
		"node/upgrade": {
			"consensus/durable":    "files that survive a crash",
			"node/peers":           "what the nodes know",
			"node/operator/socket": "refusals",
			"metadata":             "levels of the state",
			"proto":                "what nodes tell each other",
		},
		"node/settings": {
			"gateway/directory":    "a directory has settings",
			"gateway/proxies":      "the registry has a public URL",
			"node/datafolder":      "what the folder has says what is missing",
			"node/identity":        "so do certificates and tokens",
			"node/operator/socket": "a node that runs has its ports",
			"node/peers":           "how long a node is waited for at least",
			"gateway":              "files are read as it reads them",
			"gateway/headers":      "the operator's own headers",
			"gateway/textfile":     "as people have saved them",
			"metadata":             "lives of keys",
		},
		"node/membership": {
			"node/transport":  "nodes are asked over the cluster port",
			"node/peers":      "who is there",
			"node/lineage":    "which cluster gives way",
			"node/upgrade":    "which levels a node has to know",
			"node/identity":   "who asks, by the certificate",
			"node/datafolder": "which cluster the folder is of",
			"node/settings":   "which cluster to join",
			"node/pause":      "between two looks",
			"metadata":        "members are records",
			"consensus":       "and in the Raft group",
			"proto":           "the service between nodes",
		},
		"node/verify": {
			"node/operator/socket": "it is asked for there",
			"metadata":             "what there is to read",
			"proto":                "extents",
		},
		"node/backup": {
			"gateway/transfer":     "single images are copied out of one",
			"node/settings":        "a schedule is set",
			"node/datafolder":      "and remembered",
			"node/pause":           "between two looks",
			"consensus/durable":    "files that survive a crash",
			"node/operator":        "access is restored by an operation",
			"node/operator/access": "and has its own words for it",
			"node/operator/trail":  "for tests: where operations are written down",
			"node/operator/socket": "a node is asked there",
			"node/verify":          "bytes are compared with their digests",
			"metadata":             "a backup has a state",
			"proto":                "of records",
		},
		"node/recovery": {
			"consensus/durable": "files that survive a crash",
			"node/transport":    "other nodes are asked who they are",
			"node/lineage":      "and of which cluster",
			"node/identity":     "by the node's certificate",
			"node/datafolder":   "the folder is changed",
			"node/settings":     "and named there",
			"metadata":          "so is the state",
			"consensus":         "and the log",
			"proto":             "records of recoveries",
		},
		"node/operator/access": {
			"gateway/api":          "people ask by the API",
			"gateway/login":        "who asks, and sessions",
			"gateway/reference":    "repositories are named by images",
			"metadata":             "accounts and the policy are records",
			"metadata/policy":      "what operators write is read and explained",
			"node/operator/socket": "refusals",
			"node/operator/trail":  "changes are written down",
			"node/settings":        "who can log in without an account",
			"proto":                "records",
		},
		"node/operator/trail": {
			"gateway":              "in the audit log",
			"gateway/api":          "who asks",
			"gateway/login":        "and how he has logged in",
			"metadata":             "a change may have been made or not",
			"node/operator/socket": "refusals",
		},
		"node/operator": {
			"gateway/mirror": "the status has their problems",

			"gateway/webhook": "the status has their problems",

			"node/space":           "retention, and the cluster's settings",
			"metadata/policy":      "patterns and times are those of the policy",
			"node/operator/access": "who may do what",
			"node/operator/trail":  "operations are written down",
			"node/operator/remote": "or a registry is asked",
			"gateway/api":          "and by the API",
			"gateway/api/events":   "events are read",
			"gateway/login":        "who asks, and sessions",
			"node/operator/socket": "how operations are asked for",
			"node/peers":           "who is there",
			"node/membership":      "who is in the Raft group",
			"node/upgrade":         "how far an upgrade is",
			"node/verify":          "blobs are read back",
			"node/task":            "which takes long",
			"node/identity":        "the authority and join tokens",
			"node/settings":        "who can log in without an account",
			"node/pause":           "between two looks",
			"gateway":              "the audit log, and what clients see",
			"gateway/proxies":      "what is wrong with proxies",
			"gateway/upstream":     "and with upstreams",
			"gateway/reference":    "repositories are named by images",
			"metadata":             "most operations change records",
			"blobstore":            "others work on shards",
			"consensus":            "or on the Raft group",
			"proto":                "records",
		},
		"node/identity": {
			"consensus/durable": "files that survive a crash",
			"node/datafolder":   "certificates are kept there, for the node that it names",
			"gateway/textfile":  "certificates come as people have saved them",
			"metadata":          "the cluster's authority and join tokens are records",
			"consensus":         "for tests: what they record is applied as from a log",
			"proto":             "of which nodes ask each other",
		},
		"node/datafolder": {
			"consensus":         "the log is there",
			"consensus/durable": "files that survive a crash",
		},
		"node/operator/socket": {"gateway/api": "refusals are the API's, too"},
		"node/operator/remote": {
			"node/operator/socket": "refusals",
			"node/identity":        "authorities come in files",
			"gateway/api":          "it is the API that is asked",
			"consensus/durable":    "logins are kept in a file",
		},
		"gateway/api": {
			"gateway/proxies": "by which name",
			"gateway/login":   "who asks",
			"gateway/errcode": "what clients are told of faults",
			"metadata":        "errors to map",
			"metadata/policy": "who may do what",
		},
		"gateway/webhook":      {"metadata": "events, and how far each webhook is", "metadata/policy": "patterns of repositories", "gateway/outbound": "where they may go", "proto": "records"},
		"gateway/api/webhooks": {"gateway/api": "these are routes", "gateway/webhook": "about webhooks", "metadata": "which are in the state", "proto": "records"},
		"gateway/web/wording":  {},
		"gateway/web": {
			"gateway/api/mirrors": "pages show mirrors",

			"gateway/web/wording":  "pages speak to people",
			"gateway/api/webhooks": "pages show webhooks",

			"gateway/api":          "pages ask the API",
			"gateway/api/contents": "and show its answers",
			"gateway/api/events":   "for tests: they ask for changes, too",
			"gateway/login":        "the cookie of a session",
			"metadata":             "for tests: a registry with very much in it",
			"metadata/policy":      "and who asks for its pages",

			"gateway/api/upstreams": "pages show upstreams",

			"proto": "and records",
		},
		"cmd/atoll/mirrors": {
			"cmd/atoll/cli":       "these are commands",
			"cmd/atoll/input":     "they print sizes",
			"gateway/api":         "a refusal ends a wait",
			"gateway/api/mirrors": "what they ask for",
			"gateway/textfile":    "passwords come in files",
		},
		"node/transfers": {
			"gateway/transfer":      "the engine copies",
			"gateway/transfer/live": "between registries",
			"gateway/outbound":      "from another one",
			"gateway/api/copies":    "to this one",
			"gateway/api":           "this is a route",
			"node/operator":         "for operators",
			"node/task":             "which starts a task",
			"proto":                 "with faults",
		},
		"gateway/api/copies": {
			"gateway/transfer":        "the engine copies",
			"gateway/transfer/live":   "between registries",
			"gateway/transfer/layout": "or into a tar file",
			"gateway/inprocess":       "as the caller",
			"gateway/api":             "these are routes",
			"gateway/reference":       "names",
			"metadata/policy":         "rights",
		},
		"gateway/api/mirrors": {
			"gateway/api":     "these are routes",
			"gateway/mirror":  "about mirrors",
			"metadata/policy": "times and sizes",
			"proto":           "records",
		},
		"gateway/mirror": {
			"gateway/transfer":      "the engine copies",
			"gateway/transfer/live": "between registries",
			"gateway/outbound":      "another one",
			"gateway/inprocess":     "and this one",
			"gateway/login":         "under a name of its own",
			"gateway/api":           "the source has an API",
			"gateway/api/events":    "with a feed",
			"gateway/reference":     "names",
			"metadata":              "how far each mirror is",
			"metadata/policy":       "patterns",
			"proto":                 "records",
		},
		"node/membertest": {
			"node/identity":   "a member for tests has a certificate",
			"node/datafolder": "a folder",
			"metadata":        "a state",
			"consensus":       "that is applied as from a log",
			"proto":           "and records",
		},
		"node/alloctest": {}, // for the tests of all
		"node/ramdisk":   {}, // for the tests of all
		"node/nodetest": {
			"node/operator/remote": "for tests: the API on a node's socket",
			"node/space":           "for tests: rounds of retention are measured",
			"node":                 "clusters for tests are made of nodes",
			"node/operator":        "which operators look after",
			"node/backup":          "and copy",
			"metadata":             "the closing checks compare states",
			"metadata/policy":      "tests of login change the policy",
			"gateway":              "what login costs is measured against a gateway without",
			"gateway/web":          "which pages there are",
			"gateway/upstream":     "for tests: which node fetches",
			"blobstore":            "the closing checks read shards",
			"consensus":            "the closing checks compare logs",
			"proto":                "the closing checks read records",
		},
		"gateway/inprocess": {"gateway/login": "for whom a node asks itself", "gateway/redirect": "and is sent nowhere else"},
		"gateway": {
			"gateway/inprocess":   "a node is its own client",
			"gateway/directory":   "for tests: people that it has",
			"gateway/api":         "an API beside the registry's protocol",
			"metadata":            "records",
			"metadata/policy":     "who may do what",
			"blobstore":           "bytes",
			"proto":               "records",
			"gateway/certificate": "who clients are by TLS",
			"gateway/login":       "who clients are",
			"gateway/limit":       "how much they may do at once",
			"gateway/refusal":     "what they are told",
			"gateway/reference":   "names of repositories, tags and blobs",
			"gateway/manifests":   "what manifests refer to",
			"gateway/headers":     "ranges, preconditions, warnings",
			"gateway/proxies":     "who asks, and by which URL",
			"gateway/connection":  "names that users of gateway know",
			"gateway/audit":       "who did what",
			"gateway/redirect":    "where a blob is best read",
			"gateway/errcode":     "how errors are answered",
			"gateway/push":        "bytes that come",
			"gateway/upstream":    "or are fetched",
		},
		"gateway/transfer": {
			"gateway/manifests":       "what manifests refer to",
			"proto":                   "as a record",
			"gateway/reference":       "names and digests",
			"metadata/policy":         "patterns of repositories",
			"gateway/transfer/live":   "for tests: a source",
			"gateway/outbound":        "for tests: its client",
			"gateway/transfer/layout": "for tests: a target",
		},
		"gateway/transfer/live": {
			"gateway/transfer": "it is an end",
			"gateway/outbound": "errors of other registries",
			"gateway/headers":  "imported tags are marked",
		},
		"gateway/transfer/layout": {
			"gateway/transfer":  "it is an end",
			"gateway/reference": "names and digests",
			"gateway/textfile":  "people edit index.json",
			"consensus/durable": "files that survive a crash",
		},
		"gateway/transfer/distribution": {"gateway/transfer": "it is an end", "gateway/reference": "names and digests"},
		"gateway/push": {
			"metadata":          "records of uploads",
			"blobstore":         "bytes",
			"gateway/limit":     "how many push at once",
			"gateway/reference": "digests of what was pushed",
			"gateway/refusal":   "what is wrong with a digest",
			"proto":             "extents",
		},
		"gateway/api/contents": {
			"gateway/api":       "routes, rights and errors",
			"gateway/audit":     "who deleted what",
			"gateway/headers":   "preconditions",
			"gateway/login":     "for tests: who asks",
			"gateway/manifests": "types of manifests",
			"gateway/reference": "names of repositories, tags and images",
			"metadata":          "most of it is in records",
			"metadata/policy":   "rights",
			"consensus":         "for tests: what they record is applied as from a log",
			"proto":             "records",
		},
		"gateway/api/events": {
			"gateway/api":       "routes, rights and errors",
			"gateway/login":     "for tests: who asks",
			"gateway/reference": "names of repositories and tags",
			"metadata":          "what has happened is on record",
			"metadata/policy":   "rights",
			"consensus":         "for tests: what they record is applied as from a log",
			"proto":             "the record of a change",
		},
		"gateway/outbound":     {},
		"gateway/registrytest": {}, // for the tests of all
		"gateway/upstream": {
			"gateway/outbound":  "other registries are asked",
			"gateway/manifests": "for manifests",
			"gateway/reference": "and what else has a digest",
			"gateway/push":      "blobs are stored as if pushed",
			"gateway/limit":     "some at a time",
			"gateway/refusal":   "what clients are told",
			"blobstore":         "bytes",
			"blobstore/cache":   "the kernel sends files",
			"metadata":          "records",
			"metadata/policy":   "patterns and quotas",
			"proto":             "what nodes ask each other",
		},
		"gateway/api/upstreams": {
			"gateway/api":      "these are routes",
			"gateway/upstream": "about upstreams",
			"metadata":         "which are in the state",
			"metadata/policy":  "with times as in the policy",
			"proto":            "records",
		},
		"gateway/errcode": {
			"metadata":        "errors to map",
			"blobstore":       "errors to map",
			"gateway/limit":   "errors to map",
			"gateway/login":   "errors to map",
			"gateway/refusal": "errors to map",
		},
		"gateway/redirect": {
			"gateway/proxies": "by which URL the client came",
			"gateway/refusal": "what is wrong with a signature",
			"metadata":        "whether keys are as new as the request",
			"proto":           "keys, and where blobs are",
		},
		"gateway/reference": {"gateway/refusal": "what is wrong with a name"},
		"gateway/manifests": {
			"gateway/reference": "digests in manifests",
			"gateway/refusal":   "what is wrong with a manifest",
			"proto":             "the record of a manifest",
		},
		"gateway/headers": {
			"gateway/reference": "a digest is the boundary between parts",
			"gateway/refusal":   "what is wrong with a header",
			"proto":             "the record of a precondition",
		},
		"gateway/proxies":     {},
		"gateway/connection":  {"gateway/proxies": "whose connection it is", "blobstore/buffer": "bodies are read in large pieces"},
		"gateway/audit":       {"metadata": "what is a secret"},
		"gateway/acmetest":    {},
		"gateway/gatewaytest": {}, // for the tests of the rooms
		"gateway/browsertest": {}, // for the tests of the pages
		"gateway/issuertest":  {}, // for the tests of all
		"gateway/slapdtest":   {"gateway/gatewaytest": "a directory is waited for"},
		"gateway/directory":   {},
		"gateway/certificate": {
			"gateway/textfile": "certificates come as people have saved them",
			"gateway/follow":   "and are replaced while they are in use",
			"proto":            "the record of the cluster's certificate",
		},
		"gateway/login": {
			"metadata":          "accounts, and how their passwords are checked",
			"metadata/policy":   "names of those who log in",
			"proto":             "accounts, and keys for tokens",
			"gateway/textfile":  "passwords come as people have saved them",
			"gateway/follow":    "and are replaced while they are in use",
			"gateway/limit":     "passwords are costly to check",
			"gateway/refusal":   "what clients are told",
			"gateway/directory": "people without an account",
		},
		"gateway/follow":   {},
		"gateway/limit":    {"gateway/refusal": "what clients are told"},
		"gateway/refusal":  {},
		"gateway/textfile": {},
		"metadata": {
			"metadata/policy":   "what the policy means, for tags that stay where they are",
			"consensus":         "errors to map, and entries to apply",
			"consensus/anchor":  "the state survives power failures without a sync for each command",
			"consensus/durable": "files that survive a crash",
			"proto":             "records and commands",
			"proto/eras":        "which extents are too old to be recorded",
		},
		"metadata/retention": {"metadata/policy": "the rules"},
		"metadata/policy":    {"proto": "the policy's record"},
		"blobstore": {
			"proto":            "extents, and the shard service",
			"blobstore/layout": "what goes where",
			"blobstore/disk":   "shards in files",
			"blobstore/link":   "shards on other nodes",
			"blobstore/buffer": "memory for what is on its way",
			"blobstore/upkeep": "shards stay whole",
			"blobstore/cache":  "whole blobs are kept",
		},
		"blobstore/layout": {"proto": "extents"},
		"blobstore/disk": {
			"consensus/durable": "files that survive a crash; it knows nothing of Raft",
			"blobstore/layout":  "the format of the files",
			"proto":             "what is asked of a shard",
		},
		"blobstore/upkeep": {
			"blobstore/disk":   "shards are read again, and swept",
			"blobstore/layout": "what is to be done is planned there",
			"proto":            "extents, and tasks",
			"proto/eras":       "which shards nobody can record any more",
		},
		"blobstore/upkeep/upkeeptest": {
			"blobstore/layout": "records for tests",
			"proto":            "of extents",
		},
		"blobstore/link": {
			"blobstore/disk":   "what other nodes ask for is there",
			"blobstore/buffer": "and goes through memory",
			"blobstore/layout": "errors that cross the wire",
			"proto":            "the shard service",
		},
		"blobstore/buffer": {},
		"blobstore/disk/disktest": {
			"blobstore/layout": "shards for tests",
			"proto":            "and what is said of them",
		},
		"blobstore/cache": {},
		"consensus": {
			"consensus/anchor":  "the log is a bbolt database, too",
			"consensus/durable": "files that survive a crash",
			"proto":             "its own service",
		},
		"consensus/anchor":  {"consensus/durable": "files that survive a crash"},
		"consensus/durable": {},
		"proto":             {},
		"proto/eras":        {},
		"proto/traces":      {},
		"consensus/linux":   {},

		"deploy/deploytest": {
			"jepsen/netlab":        "for tests: pods have a network",
			"node/nodetest":        "for tests: alerts have causes",
			"node":                 "which an operator makes",
			"node/operator/remote": "some through the API",
			"blobstore":            "and a disk is given up soon",
		},

		// A black box is tested from outside: none of these knows a package of atoll.
		"jepsen": {
			"jepsen/history":  "what a run records and measures",
			"jepsen/registry": "the clients of a run",
			"jepsen/workload": "what clients do, and how it is judged",
			"jepsen/nemesis":  "what is done to the cluster",
			"jepsen/cluster":  "the nodes of a run",
			"jepsen/netlab":   "the network of a run",
			"jepsen/mutant":   "the programs of a run",
		},
		"jepsen/history":  {},
		"jepsen/registry": {"jepsen/history": "outcomes of requests"},
		"jepsen/model":    {"jepsen/history": "which operations are judged"},
		"jepsen/workload": {
			"jepsen/model":    "what clients can have been told",
			"jepsen/history":  "operations are recorded, and judged",
			"jepsen/registry": "requests",
		},
		"jepsen/nemesis": {
			"jepsen/cluster": "nodes are broken",
			"jepsen/netlab":  "links are broken",
			"jepsen/history": "faults are recorded",
		},
		"jepsen/cluster": {},
		"jepsen/netlab":  {},
		"jepsen/mutant":  {},
	}
}

// belowAll import nothing of atoll, and every layer may use them.
var belowAll = []string{"consensus/linux", "proto/traces"}

// listedPackage is what go list says of a package.
type listedPackage struct {
	ImportPath   string
	Dir          string
	GoFiles      []string
	Imports      []string
	TestImports  []string
	XTestImports []string
}

// listPackages returns all packages of the module.
func listPackages(t *testing.T) []listedPackage {
	t.Helper()
	packages, err := goList()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	return packages
}

// goList is asked once for all tests.
var goList = sync.OnceValues(func() (packages []listedPackage, err error) {
	out, err := exec.Command("go", "list", "-json=ImportPath,Dir,GoFiles,Imports,TestImports,XTestImports", module+"/...").Output()
	if err != nil {
		var exit *exec.ExitError
		if errors.As(err, &exit) {
			return nil, fmt.Errorf("%w: %s", err, exit.Stderr)
		}
		return nil, err
	}
	for decoder := json.NewDecoder(strings.NewReader(string(out))); ; {
		var p listedPackage
		if err := decoder.Decode(&p); errors.Is(err, io.EOF) {
			return packages, nil
		} else if err != nil {
			return nil, err
		}
		packages = append(packages, p)
	}
})

// Imports go down only. Tests of a package may use what a test harness needs, but
// must not point up either.
func TestImportsGoDownOnly(t *testing.T) {
	allowed := allowedImports()
	packages := listPackages(t)
	if len(packages) < 2 {
		t.Fatalf("go list knows %d packages: the test looks at nothing", len(packages))
	}
	for _, p := range packages {
		name := strings.TrimPrefix(p.ImportPath, module+"/")
		arrows, known := allowed[name]
		if !known {
			t.Errorf("package %s is in no layer: put it into one, or into this table with its reason", name)
			continue
		}
		for _, imported := range p.Imports {
			if target, own := strings.CutPrefix(imported, module+"/"); own && arrows[target] == "" && !slices.Contains(belowAll, target) {
				t.Errorf("%s imports %s, which the layers do not allow", name, target)
			}
		}
		for _, imported := range slices.Concat(p.TestImports, p.XTestImports) {
			target, own := strings.CutPrefix(imported, module+"/")
			harness := target == "node/alloctest" || target == "node/membertest" || target == "node/ramdisk" ||
				target == "cmd/atoll/proctest" || target == "gateway/registrytest" ||
				target == "blobstore/disk/disktest" || target == "blobstore/upkeep/upkeeptest" ||
				target == "node/nodetest" && (name == "node" || name == "cmd/atoll") ||
				target == "gateway/gatewaytest" || target == "gateway/browsertest" || target == "gateway/issuertest" || target == "gateway/slapdtest" ||
				target == "gateway/acmetest" && (name == "gateway/certificate" || name == "node/nodetest")
			if own && target != name && arrows[target] == "" && !harness {
				t.Errorf("tests of %s import %s, which the layers do not allow", name, target)
			}
		}
	}
}

// Every package says what it is for, once, in the file that is named after it.
func TestPackagesAreDocumented(t *testing.T) {
	for _, p := range listPackages(t) {
		if len(p.GoFiles) == 0 {
			continue
		}
		var documented []string
		files := token.NewFileSet()
		for _, name := range p.GoFiles {
			file, err := parser.ParseFile(files, filepath.Join(p.Dir, name), nil, parser.PackageClauseOnly|parser.ParseComments)
			if err != nil {
				t.Fatal(err)
			}
			if strings.TrimSpace(file.Doc.Text()) != "" {
				documented = append(documented, name)
			}
		}
		if len(documented) != 1 {
			t.Errorf("package %s has its comment in %d files %v, want one", p.ImportPath, len(documented), documented)
		}
	}
}

// Hard limits for one noun, and for one concern. metadata and consensus are flat on purpose.
const maxFileLines, maxPackageFiles, maxPackageLines = 500, 30, 4500

func TestFilesAreShort(t *testing.T) {
	for _, p := range listPackages(t) {
		total := 0
		for _, name := range p.GoFiles {
			if strings.HasSuffix(name, ".pb.go") {
				continue
			}
			content, err := os.ReadFile(filepath.Join(p.Dir, name))
			if err != nil {
				t.Fatal(err)
			}
			lines := strings.Count(string(content), "\n")
			if total += lines; lines > maxFileLines {
				t.Errorf("%s/%s has %d lines, more than %d: is it still one noun?", p.ImportPath, name, lines, maxFileLines)
			}
		}
		flat := p.ImportPath == module+"/metadata" || p.ImportPath == module+"/consensus"
		if !flat && (len(p.GoFiles) > maxPackageFiles || total > maxPackageLines) {
			t.Errorf("%s has %d files with %d lines, more than %d or %d: is it still one concern?", p.ImportPath, len(p.GoFiles), total, maxPackageFiles, maxPackageLines)
		}
	}
}
