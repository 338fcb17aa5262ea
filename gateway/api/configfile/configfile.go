// Package configfile is the format of the files that 'atoll cluster dump' prints and 'atoll cluster apply' reads. It knows no cluster.
package configfile

// File is what a cluster is to have, or a part of that. Each section maps names to objects.
type File struct {
	// Note, here and in each object, is written above it as a comment.
	Note       string               `yaml:"-"`
	Settings   map[string]string    `yaml:"settings,omitempty" doc:"The settings of the cluster, as 'atoll cluster settings list' names them."`
	Policy     Rules                `yaml:"policy,omitempty" doc:"The policy of the cluster, as for 'atoll policy set'."`
	Projects   map[string]Project   `yaml:"projects,omitempty" doc:"Projects by name."`
	Users      map[string]User      `yaml:"users,omitempty" doc:"Users by name."`
	Robots     map[string]Robot     `yaml:"robots,omitempty" doc:"Robots by name. That of a project is named PROJECT+NAME."`
	Issuers    map[string]Issuer    `yaml:"issuers,omitempty" doc:"Issuers of workloads' tokens by name."`
	Signers    map[string]Signer    `yaml:"signers,omitempty" doc:"Signers by name."`
	Webhooks   map[string]Webhook   `yaml:"webhooks,omitempty" doc:"Webhooks by name. That of a project is named PROJECT+NAME."`
	Upstreams  map[string]Upstream  `yaml:"upstreams,omitempty" doc:"Upstreams by the prefix of their repositories, like docker.io."`
	Mirrors    map[string]Mirror    `yaml:"mirrors,omitempty" doc:"Mirrors by name."`
	EdgeGroups map[string]EdgeGroup `yaml:"edge-groups,omitempty" doc:"Groups of edges by name."`

	Incomplete   bool   `yaml:"incomplete,omitempty" doc:"The source has not shown everything, so nothing may be removed for being absent."`
	FormerSource string `yaml:"former-source,omitempty" doc:"The name that the source had in earlier files, if that has changed."`
	// Source is written last, so that a file that is cut short withdraws nothing.
	Source string `yaml:"source,omitempty" doc:"The site of which this file has the whole configuration. The cluster remembers what its files have given."`
}

// Project is a project with its members and rules.
type Project struct {
	Note        string  `yaml:"-"`
	Description string  `yaml:"description,omitempty" doc:"One line about the project."`
	Visibility  string  `yaml:"visibility,omitempty" enum:"private,internal,public" doc:"Who may pull without being a member. By default private."`
	Quota       string  `yaml:"quota,omitempty" doc:"The size that its repositories may have together, like 200GiB. By default no limit."`
	QuotaTags   uint64  `yaml:"quota-tags,omitempty" doc:"The number of tags that they may have together. By default no limit."`
	SelfService bool    `yaml:"self-service,omitempty" doc:"A user has created it, and no operator has adopted it."`
	Members     Members `yaml:"members,omitempty" enum:"reader,developer,maintainer,owner" doc:"Roles by subject: user:NAME, group:NAME or robot:NAME."`
	Rules       Rules   `yaml:"rules,omitempty" doc:"Immutable tags, retention rules and gates, as for 'atoll project rules'."`

	Exceptions map[string]Exception `yaml:"exceptions,omitempty" doc:"The vulnerabilities that its own gates overlook, by id. They replace those of earlier files."`
	SourceID   string               `yaml:"source-id,omitempty" doc:"Its id at the source, which tells it from an earlier one of the same name."`
}

// Exception has a project's gates overlook a vulnerability.
type Exception struct {
	Reason  string `yaml:"reason" doc:"Why, in one line."`
	Expires string `yaml:"expires,omitempty" doc:"When it ends, like 2030-01-31. At the latest, and by default, a year after it is applied."`
}

// Members are roles by subject. Nil leaves the members to the project's owners, and an empty map says that there are none.
type Members map[string]string

// IsZero has an empty map written.
func (m Members) IsZero() bool { return m == nil }

// NoProject is the project of a robot or webhook that has none, although its name has a plus.
const NoProject = "(none)"

// User is the account of a person.
type User struct {
	Note         string   `yaml:"-"`
	Description  string   `yaml:"description,omitempty" doc:"One line about the user."`
	Groups       []string `yaml:"groups,omitempty,flow" doc:"The groups that the user is in."`
	Disabled     bool     `yaml:"disabled,omitempty" doc:"The user can't log in."`
	Password     Secret   `yaml:"password,omitempty" doc:"The password. Left out, the user keeps the one that they have."`
	PasswordHash Value    `yaml:"password-hash,omitempty" doc:"Instead of a password, the hash that another registry has of it."`
	SourceID     string   `yaml:"source-id,omitempty" doc:"Its id at the source, which tells it from an earlier one of the same name."`
}

// Robot is the account of a program.
type Robot struct {
	Note        string       `yaml:"-"`
	Project     string       `yaml:"project,omitempty" doc:"The project that it belongs to. A name like PROJECT+NAME says that, too, unless this is (none)."`
	Description string       `yaml:"description,omitempty" doc:"One line about the robot."`
	Groups      []string     `yaml:"groups,omitempty,flow" doc:"The groups that the robot is in."`
	Disabled    bool         `yaml:"disabled,omitempty" doc:"The robot can't log in."`
	Rules       []Permission `yaml:"rules,omitempty" doc:"Its own permissions, besides those by the policy and by projects."`
	Secret      Secret       `yaml:"secret,omitempty" doc:"A secret that it logs in with. Left out, the robot keeps those that it has."`
	SecretHash  Value        `yaml:"secret-hash,omitempty" doc:"Instead of a secret, the hash that another registry has of it."`
	Expires     string       `yaml:"expires,omitempty" doc:"When that secret expires, like 2030-01-31 or 2030-01-31T12:00:00Z. By default never."`
	SourceID    string       `yaml:"source-id,omitempty" doc:"Its id at the source, which tells it from an earlier one of the same name."`
}

// Permission gives a robot rights in repositories.
type Permission struct {
	Repositories []string `yaml:"repositories,flow" doc:"Names, or patterns like team/**."`
	Rights       []string `yaml:"rights,flow" enum:"pull,push,delete,admin" doc:"What it may do there."`
}

// Issuer is a Kubernetes cluster or a CI service whose workloads log in with its tokens.
type Issuer struct {
	Note      string   `yaml:"-"`
	Kind      string   `yaml:"kind,omitempty" enum:"kubernetes,github,gitlab" doc:"It says which claims name a workload."`
	Audience  string   `yaml:"audience,omitempty" doc:"What tokens must be for, usually the registry's host."`
	Require   []string `yaml:"require,omitempty,flow" doc:"Each is CLAIM=VALUE. A token needs one of the values of each claim."`
	LoginLife string   `yaml:"login-life,omitempty" doc:"A token counts for at least so long from when it was issued, like 1h. By default 2h for a new issuer of pipelines, and else 0."`
	Keys      Value    `yaml:"keys,omitempty" doc:"Fixed public keys, as the text of a JSON Web Key Set."`
	URL       string   `yaml:"url,omitempty" doc:"Instead of fixed keys, the API server or the issuer to fetch them from."`
	CA        Value    `yaml:"ca,omitempty" doc:"The CA of that server, in PEM. By default those of the system."`
	Token     Secret   `yaml:"token,omitempty" doc:"A bearer token for that server. Left out, it stays for as long as the URL does."`
}

// Signer is somebody whose signatures the cluster verifies. It has a key, a root or a CA.
type Signer struct {
	Note         string   `yaml:"-"`
	Key          Value    `yaml:"key,omitempty" doc:"A public key of cosign, in PEM."`
	Root         Value    `yaml:"root,omitempty" doc:"For keyless signatures, Sigstore's trusted_root.json."`
	CA           Value    `yaml:"ca,omitempty" doc:"For notation, the certificates of root CAs in PEM."`
	Issuer       string   `yaml:"issuer,omitempty" doc:"With a root, the OIDC issuer that certificates must name."`
	Identity     string   `yaml:"identity,omitempty" doc:"With a root, the whole name in certificates, where * stands for any text. With a CA, their subject."`
	Repositories []string `yaml:"repositories,omitempty,flow" doc:"Where its signatures count: names, or patterns like team/**. By default everywhere."`
}

// Webhook sends events to a URL.
type Webhook struct {
	Note         string           `yaml:"-"`
	Project      string           `yaml:"project,omitempty" doc:"The project that it belongs to. Its name must say the same."`
	URL          Value            `yaml:"url,omitempty" doc:"Where events are sent."`
	Repositories []string         `yaml:"repositories,omitempty,flow" doc:"Names, or patterns like team/**. By default all, or all of its project."`
	Actions      []string         `yaml:"actions,omitempty,flow" enum:"push,tag,delete,mount,pull,vulnerability,ban,exception,signer,withdrawal,problem" doc:"What it is told of. By default push and delete."`
	Format       string           `yaml:"format,omitempty" enum:"docker,cloudevents,chat" doc:"The form of the events. By default docker."`
	Headers      map[string]Value `yaml:"headers,omitempty" doc:"Headers to send with each request."`
	Secret       Secret           `yaml:"secret,omitempty" doc:"The key of X-Atoll-Signature."`
	CA           Value            `yaml:"ca,omitempty" doc:"The CA of the endpoint's certificate, in PEM. By default those of the system."`
}

// Login is how the cluster gets into another registry.
type Login struct {
	User             string `yaml:"user,omitempty" doc:"The login at the other registry. By default none."`
	Password         Secret `yaml:"password,omitempty" doc:"The password of that login."`
	NodePasswordFile string `yaml:"node-password-file,omitempty" doc:"Instead of a password, the name of a file in each node's password-folder."`
	CA               Value  `yaml:"ca,omitempty" doc:"CAs to trust in addition to those of the system, in PEM."`
}

// Upstream is a registry whose images the cluster fetches on demand.
type Upstream struct {
	Note         string `yaml:"-"`
	URL          string `yaml:"url" doc:"The URL of the registry."`
	Login        `yaml:",inline"`
	Repositories []string `yaml:"repositories,omitempty,flow" doc:"The names there that may be fetched, or patterns like acme/*, with the private ones that the login can read. By default all public ones."`
	PublicOnly   *bool    `yaml:"public-only,omitempty" doc:"The login fetches only what anonymous clients can pull too. By default it does, unless repositories are given."`
	TTL          string   `yaml:"ttl,omitempty" doc:"How long a tag is served without a check, like 10m or 1d. By default 10s."`
	Default      *bool    `yaml:"default,omitempty" doc:"Use it for names that no repository here has. By default docker.io is used, unless another says true."`
	KeepRunning  bool     `yaml:"keep-running,omitempty" doc:"Fetch its images that sites report as running, with all their platforms."`
	NoWatch      bool     `yaml:"no-watch,omitempty" doc:"Check its tags only when clients ask, so that withdrawals may go unnoticed."`
	Limit        string   `yaml:"limit,omitempty" doc:"The most bytes of blobs a second for the whole cluster, like 50MiB. By default no limit."`
	Age          `yaml:",inline"`
}

// Age holds back the young images of an upstream or a mirror.
type Age struct {
	MinAge       string   `yaml:"min-age,omitempty" doc:"How long ago the cluster must first have seen an image there, like 3d. By default 0."`
	MinAgeMode   string   `yaml:"min-age-mode,omitempty" enum:"enforce,report" doc:"With report, young images are only listed. By default enforce."`
	MinAgeExempt []string `yaml:"min-age-exempt,omitempty,flow" doc:"Names there that have no minimum age, or patterns like library/*."`
}

// Mirror copies images from another registry, or to one.
type Mirror struct {
	Note         string `yaml:"-"`
	From         string `yaml:"from,omitempty" doc:"The URL of the registry to copy from."`
	To           string `yaml:"to,omitempty" doc:"The URL of the registry to copy to. Give exactly one of the two URLs."`
	Login        `yaml:",inline"`
	Repositories []string `yaml:"repositories,flow" doc:"Names at the source, or patterns like team/**."`
	Tags         []string `yaml:"tags,omitempty,flow" doc:"Names, or patterns like v*. By default all."`
	Platforms    []string `yaml:"platforms,omitempty,flow" doc:"Of an index, copy only platforms like linux/amd64. By default all."`
	Prefix       string   `yaml:"prefix,omitempty" doc:"What precedes the names of repositories at the target, like west/."`
	Strip        string   `yaml:"strip,omitempty" doc:"How many leading elements names lose before they get the prefix: a number, or all for all but the last."`
	Every        string   `yaml:"every,omitempty" doc:"The pause between runs, like 1d. By default 10m."`
	Delete       bool     `yaml:"delete,omitempty" doc:"Delete the tags that match and that the source lacks."`
	OnChange     bool     `yaml:"on-change,omitempty" doc:"Also copy each push at once. The source must be atoll."`
	Limit        string   `yaml:"limit,omitempty" doc:"The most bytes of blobs a second for the whole cluster, like 50MiB. By default no limit."`
	Paused       bool     `yaml:"paused,omitempty" doc:"A new mirror waits for 'atoll mirror resume'. One that exists stays as it is."`
	Age          `yaml:",inline"`

	PublishPrivate *bool `yaml:"publish-private,omitempty" doc:"Also copy a private project to a place that is not private."`
}

// Rules is the YAML text of a policy, or of a project's rules. In a file it is nested YAML, with its comments.
type Rules string

// Hidden stands in a dump for a secret. Applied, it keeps the secret that the cluster has.
const Hidden = "(hidden)"

// Value is a text that stands in the file, or says where it comes from. At most one field is set.
type Value struct {
	Text string `yaml:"-"`
	File string `yaml:"file,omitempty" doc:"A file that has it, relative to this one."`
	Env  string `yaml:"env,omitempty" doc:"An environment variable that has it."`
}

// Secret is a Value whose Text, in a file, can only be Hidden.
type Secret Value

// EdgeGroup has the settings of a group of edges. Its tokens, and the images that were warmed once, are not configuration.
type EdgeGroup struct {
	Open    []string   `yaml:"open,omitempty,flow" doc:"Patterns of the repositories that everybody may pull who reaches one of its edges."`
	Offline string     `yaml:"offline,omitempty" doc:"For how long an edge that is cut off goes on serving those, like 7d. By default not at all."`
	Warmers []string   `yaml:"warmers,omitempty,flow" doc:"The users, robots and groups that may warm images, like robot:ci."`
	Warm    []WarmRule `yaml:"warm,omitempty" doc:"The rules that warm images when they are pushed."`
}

// WarmRule keeps the tags warm that were pushed last to each of some repositories.
type WarmRule struct {
	Repositories string `yaml:"repositories" doc:"A name, or a pattern like team/**."`
	Tags         string `yaml:"tags,omitempty" doc:"A pattern like v* or semver:stable. By default all."`
	Newest       uint64 `yaml:"newest,omitempty" doc:"How many tags of each repository are kept. By default 1."`
}
