package config

import (
	"slices"
	"strings"

	"github.com/atollregistry/atoll/cmd/atoll/input"
)

// Setting is a key of the configuration file. The environment variable and the flag of the same name follow from it.
type Setting struct {
	Key   string
	Kind  input.Kind
	Usage string
}

// Settings lists all settings in the order of the documentation. A test compares them with settings.Config.
func Settings() []Setting {
	settings := []Setting{
		{"name", input.Text, "node name, unique in the cluster (default: the host name)"},
		{"data", input.Folders, "data folders, created if missing; the first holds metadata and shards, others, on disks of their own, hold shards only"},
		{"join", input.List, "cluster addresses of nodes to join or form a cluster with, HOST:PORT,..."},
		{"bootstrap", input.Bool, "form a new cluster with this node alone if its data folder is empty"},
		{"token", input.Text, "join token from 'atoll node token create', with which a new node gets its certificate; secret, so prefer token-file"},
		{"token-file", input.File, "file with the join token"},
		{"zone", input.Text, "failure zone: nodes of one zone may fail together, so that shards and votes are spread over zones"},
		{"witness", input.Bool, "run a node that votes, but holds no shards and serves no clients, so that either of two zones may fail"},
		{"capacity", input.Bytes, "space to offer for shards, which is also the node's weight in placement (default: the file system's size)"},
		{"parity", input.Number, "shards of each extent that may be lost, 0 to 4; -1 chooses by the number of nodes"},
		{"reserve-bytes", input.Bytes, "space on the file system to leave free (default: 5 %, at most 4GiB; more beside a large state)"},
		{"cache-bytes", input.Bytes, "bounds the cache of whole layers, which takes up to half of the free space on each disk and gives way to pushes; 0 for no cache"},
		{"down-after", input.Duration, "time after which an unreachable node's shards are rebuilt on other nodes"},
		{"reads", input.Keyword, "answer to reads of tags and lists without a quorum: 503 (consistent), or what the node knows, with a Warning header (available)"},
		{"shutdown-timeout", input.Duration, "time for transfers in progress to finish when the node stops"},
		{"password-folder", input.File, "folder with passwords for upstreams and mirrors that another program renews; operators can use any file in it, so put nothing else there"},
		{"seal-key-file", input.File, "file from 'atoll cluster seal keygen', outside the data folders; once all nodes have it, stored secrets are encrypted, and no node starts without it"},
		{"registry.listen", input.Text, "listen address for clients"},
		{"registry.url", input.Text, "URL at which all clients reach this node; without it, none are redirected here"},
		{"registry.public-url", input.Text, "the registry's URL for people and other programs, like https://registry.example.com: for logins in a browser, and for the commands that the web UI shows (default: the URL that each client used)"},
		{"registry.redirect", input.Keyword, "redirect clients to the node that holds a blob: off, auto or always"},
		{"registry.redirect-min-bytes", input.Bytes, "smallest blob to redirect for"},
		{"registry.redirect-ttl", input.Duration, "time in which a client must follow a redirect"},
		{"registry.redirect-across-zones", input.Bool, "share a crowd with the nodes of all zones, not only with those of this node's"},
		{"registry.trusted-proxies", input.List, "addresses or networks of proxies that may name the client, by Forwarded, X-Forwarded or PROXY headers"},
		{"registry.unchecked", input.Bool, "don't check whether clients reach this node and accept its certificate; for firewalls and proxies that hide that from the nodes"},
		{"registry.require-index-children", input.Bool, "refuse an image index if its manifests are not in the repository; by default they may follow later"},
		{"registry.plain-http", input.Bool, "serve clients over plain HTTP, for use behind a proxy that terminates TLS or on a single machine; otherwise a certificate is required"},
		{"registry.headers", input.Headers, "extra headers for every response, each as \"NAME: VALUE\""},
		{"registry.cors-origins", input.List, "origins of web pages that may use the registry, like https://ui.example.net; * for all"},
		{"registry.server-header", input.Bool, "name atoll and its release in the Server header"},
		{"registry.tls.cert", input.File, "certificate file for clients, with its chain"},
		{"registry.tls.key", input.File, "private key file of that certificate"},
		{"registry.tls.client-ca", input.File, "file with the CAs of client certificates; clients without one can use a password"},
		{"registry.tls.client-crl", input.File, "file with the revocation lists of those CAs, in PEM or DER; it may be replaced at any time"},
		{"registry.tls.min-version", input.Text, "oldest version of TLS for clients, 1.2 or 1.3 (default: 1.2)"},
		{"registry.tls.issue", input.List, "host names and addresses for which the cluster issues the certificate itself; the host of registry.url is added"},
		{"registry.tls.acme.domains", input.List, "host names for which to get a certificate by ACME, which accepts the CA's terms of service; port 443 of each must lead to the nodes' registry port"},
		{"registry.tls.acme.email", input.Text, "contact address for the ACME CA"},
		{"registry.tls.acme.directory", input.Text, "URL of the ACME directory (default: Let's Encrypt)"},
		{"registry.tls.acme.ca", input.File, "file with the CAs to trust for the ACME directory itself (default: those of the system)"},
		{"registry.tls.acme.eab-key-id", input.Text, "key id for external account binding, from the ACME CA"},
		{"registry.tls.acme.eab-key-file", input.File, "file with the HMAC key of that id, in Base64"},
	}
	return slices.Concat(settings, authSettings(), watchSettings(), []Setting{
		{"audit.file", input.File, "file for the audit log, in JSON lines, or - for standard output; it may be rotated at any time (default: none)"},
		{"audit.pulls", input.Bool, "log reads in the audit log, too"},
		{"audit.journal", input.Bool, "send audit records to systemd's journal, as atoll-audit"},
		{"audit.syslog", input.Text, "HOST or HOST:PORT of a syslog server that gets the audit records by TLS, on port 6514 unless given"},
		{"audit.syslog-ca", input.File, "file with the CAs of that server's certificate (default: those of the system)"},
		{"audit.syslog-cert", input.File, "client certificate file for that server"},
		{"audit.syslog-key", input.File, "private key file of that certificate"},
		{"cluster.listen", input.Text, "listen address for other nodes"},
		{"cluster.address", input.Text, "HOST:PORT at which other nodes reach this one (default: the node's name and the port of cluster.listen)"},
		{"cluster.ca", input.File, "file with the cluster's certificate authority, used with cluster.cert and cluster.key; without the three, the cluster makes its own certificates"},
		{"cluster.cert", input.File, "certificate file of the node"},
		{"cluster.key", input.File, "private key file of that certificate"},
		{"cluster.election-timeout", input.Duration, "time without a leader after which a node starts an election, 500ms to 1m; raise it on all nodes for slow links or disks"},
		{"cluster.unpaced", input.Bool, "turn off the pacing of this node's traffic, and leave its link to TCP; a full link can then cause elections"},
		{"operations.listen", input.Text, "listen address for probes and metrics"},
		{"limits.connections", input.Number, "client connections open at once; further ones are closed (default: half of the files that the process may open, at most 16384)"},
		{"limits.uploads", input.Number, "requests that send blob data at once"},
		{"limits.pulls", input.Number, "requests that receive blob data at once"},
		{"limits.requests-per-second", input.Number, "average rate of requests without a body for each client address, upload steps aside; 0 for no limit"},
		{"limits.request-burst", input.Number, "burst of requests without a body that a client address may send after a pause (default: 10 seconds' worth)"},
		{"limits.requests-per-client", input.Number, "requests of one client address that run at once, while others wait; 0 for no limit"},
		{"limits.uploads-per-account", input.Number, "uploads in progress for each account; 0 for no limit. A further one replaces the upload that has been idle longest, if for at least 10 minutes"},
		{"limits.buffer-bytes", input.Bytes, "memory for data in transit"},
		{"collect.grace", input.Duration, "time for which a blob without a manifest is kept; must be longer than any push takes"},
		{"collect.untagged", input.Duration, "time for which an image is kept that was never tagged or pulled; at least collect.grace (default: 90d in a new cluster)"},
		{"collect.events", input.Duration, "time for which events can be read; at most a million are kept"},
		{"collect.interval", input.Duration, "time between garbage collections"},
		{"retention.history", input.Duration, "time for which overwritten and deleted images can be restored; 0 keeps none"},
		{"retention.trail", input.Duration, "time for which 'atoll log' shows a change"},
		{"retention.notice", input.Duration, "time for which 'atoll retention plan' shows something before a rule deletes it"},
		{"scrub.period", input.Duration, "time in which the node checks all its shards for corruption once; 0 for only on 'atoll cluster scrub --now'"},
		{"scrub.bytes-per-second", input.Bytes, "read limit while scrubbing"},
		{"log.level", input.Keyword, "lowest level to log: debug, info, warn or error"},
		{"log.format", input.Keyword, "json, or console for people"},
		{"log.file", input.File, "file for the log; it may be rotated at any time (default: standard error)"},
	})
}

// Flag is the name of the setting's flag: registry-listen for registry.listen.
func (s Setting) Flag() string { return strings.ReplaceAll(s.Key, ".", "-") }

// Environment is the setting's variable: ATOLL_REGISTRY_LISTEN for registry.listen.
func (s Setting) Environment() string {
	return VariablePrefix + strings.ToUpper(strings.NewReplacer(".", "_", "-", "_").Replace(s.Key))
}
