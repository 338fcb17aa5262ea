package main

import (
	"bytes"
	"encoding"
	"encoding/json"
	"path"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cluster"
	"github.com/atollregistry/atoll/cmd/atoll/debug"
	"github.com/atollregistry/atoll/cmd/atoll/dev"
	checkcommand "github.com/atollregistry/atoll/cmd/atoll/internal/check"
	projectcommands "github.com/atollregistry/atoll/cmd/atoll/internal/projects"
	"github.com/atollregistry/atoll/cmd/atoll/internal/pull"
	rulecommands "github.com/atollregistry/atoll/cmd/atoll/internal/rules"
	"github.com/atollregistry/atoll/cmd/bench"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/gateway/api/addresses"
	"github.com/atollregistry/atoll/gateway/api/backups"
	clusterapi "github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/gateway/api/configfile"
	"github.com/atollregistry/atoll/gateway/api/contents"
	"github.com/atollregistry/atoll/gateway/api/copies"
	"github.com/atollregistry/atoll/gateway/api/edges"
	"github.com/atollregistry/atoll/gateway/api/entries"
	"github.com/atollregistry/atoll/gateway/api/events"
	"github.com/atollregistry/atoll/gateway/api/freeze"
	"github.com/atollregistry/atoll/gateway/api/gates"
	"github.com/atollregistry/atoll/gateway/api/issuers"
	"github.com/atollregistry/atoll/gateway/api/keys"
	"github.com/atollregistry/atoll/gateway/api/mirrors"
	"github.com/atollregistry/atoll/gateway/api/packages"
	"github.com/atollregistry/atoll/gateway/api/permissions"
	"github.com/atollregistry/atoll/gateway/api/projects"
	"github.com/atollregistry/atoll/gateway/api/running"
	"github.com/atollregistry/atoll/gateway/api/signers"
	"github.com/atollregistry/atoll/gateway/api/standbys"
	"github.com/atollregistry/atoll/gateway/api/tasks"
	"github.com/atollregistry/atoll/gateway/api/uploads"
	"github.com/atollregistry/atoll/gateway/api/upstreams"
	"github.com/atollregistry/atoll/gateway/api/vulnerabilities"
	"github.com/atollregistry/atoll/gateway/api/webhooks"
	"github.com/atollregistry/atoll/gateway/audit"
	"github.com/atollregistry/atoll/gateway/diagnosis"
	"github.com/atollregistry/atoll/gateway/transfer"
	"github.com/atollregistry/atoll/node/backup"
	"github.com/atollregistry/atoll/node/settings"
	"github.com/atollregistry/atoll/node/verify"
)

// printedJSON is what a command prints with --json. That it does, a running node shows
// for all with args.
type printedJSON struct {
	command string
	// args are what the command is given besides --json and --data.
	args []string
	// answer is a value of the type that is printed.
	answer any
}

// printedJSONs has every command with the flag, in an order in which they work.
func printedJSONs(policyFile string) []printedJSON {
	return []printedJSON{
		{"atoll status", []string{}, clusterapi.Status{}},
		{"atoll user add", []string{"ann", "--group=admins", "--description=x"}, access.AccountAnswer{}},
		{"atoll user passwd", []string{"ann"}, access.AccountAnswer{}},
		{"atoll user list", []string{}, []access.Account{}},
		{"atoll robot create", []string{"ci", "--ttl=1h"}, access.AccountAnswer{}},
		{"atoll robot rotate", []string{"ci"}, access.AccountAnswer{}},
		{"atoll robot list", []string{}, []access.Account{}},
		{"atoll policy show", []string{}, access.Policy{}},
		{"atoll policy set", []string{policyFile}, access.PolicyChange{}},
		{"atoll policy check", []string{"user:ann", "app"}, access.PolicyCheck{}},
		{"atoll token list", []string{}, []clusterapi.JoinTokenInfo{}},
		{"atoll ca status", []string{}, clusterapi.AuthorityStatus{}},
		{"atoll repair", []string{}, clusterapi.Repair{}},
		{"atoll scrub", []string{}, []clusterapi.Scrub{}},
		{"atoll verify", []string{}, verify.Verified{}},
		{"atoll task list", []string{}, []tasks.Task{}},
		{"atoll task show", nil, cluster.ShownTask{}}, // needs one
		{"atoll repository list", []string{}, []contents.Repository{}},
		{"atoll repository show", []string{"app"}, contents.RepositoryDetails{}},
		{"atoll tag list", []string{"app"}, []contents.Tag{}},
		{"atoll image show", []string{"app:one"}, contents.Image{}},
		{"atoll image compare", []string{"app:one", "app:one"}, contents.Difference{}},
		{"atoll search", []string{"app"}, contents.Found{}},
		{"atoll tag history", []string{"app:one"}, []contents.TagChange{}},
		{"atoll image list", []string{"app", "--untagged"}, []contents.UntaggedImage{}},
		{"atoll usage", []string{}, []contents.Usage{}},
		{"atoll log", []string{}, []events.LogEntry{}},
		{"atoll retention plan", []string{}, cluster.Plan{}},
		{"atoll retention run", []string{}, tasks.Task{}},
		{"atoll settings list", []string{}, []clusterapi.Setting{}},
		{"atoll gc", []string{}, clusterapi.Collection{}},
		{"atoll upgrade", []string{}, clusterapi.Upgrade{}},
		{"atoll upgrade hold", []string{}, clusterapi.Upgrade{}},
		{"atoll upgrade resume", []string{}, clusterapi.Upgrade{}},
		{"atoll upgrade finish", []string{}, clusterapi.Upgrade{}},
		{"atoll upgrade check", nil, clusterapi.StopCheck{}}, // fails where there is one node
		{"atoll bench", nil, bench.Report{}},
		{"atoll bench compare", nil, bench.Report{}},
		{"atoll dev", nil, dev.Line{}},
		{"atoll rebalance", []string{}, clusterapi.Repair{}},
		{"atoll drain", []string{"n1", "--cancel"}, clusterapi.Drain{}},
		{"atoll token create", []string{}, clusterapi.JoinToken{}},
		{"atoll backup", []string{"--to", policyFile + ".backup"}, backup.BackupSummary{}},
		{"atoll export", []string{"app:one", "--to", policyFile + ".tar"}, transfer.Report{}},
		{"atoll import", []string{policyFile + ".tar"}, transfer.Report{}},
		{"atoll backup list", nil, []backup.Listed{}},
		{"atoll config show", []string{"--running"}, []settings.Shown{}},
		{"atoll debug", nil, debug.Report{}},
		{"atoll restore", nil, backup.RestoreSummary{}},
		{"atoll remove", nil, clusterapi.Removal{}},
		{"atoll ca rotate", nil, clusterapi.AuthorityStatus{}},
		{"atoll keys rotate", nil, keys.KeysRotated{}},
		{"atoll secret add", nil, access.NewSecret{}},
		{"atoll secret list", nil, []access.AccountSecret{}},
		{"atoll copy", nil, copies.Copied{}},
		{"atoll mirror list", nil, []mirrors.Mirror{}},
		{"atoll mirror remove", nil, struct{}{}},
		{"atoll mirror add", nil, mirrors.Mirror{}},
		{"atoll mirror change", nil, mirrors.Mirror{}},
		{"atoll mirror show", nil, mirrors.Mirror{}},
		{"atoll mirror run", nil, mirrors.Mirror{}},
		{"atoll mirror pause", nil, mirrors.Mirror{}},
		{"atoll mirror resume", nil, mirrors.Mirror{}},
		{"atoll webhook list", nil, []webhooks.Webhook{}},
		{"atoll webhook test", nil, webhooks.Delivery{}},
		{"atoll webhook remove", nil, struct{}{}},
		{"atoll webhook add", nil, webhooks.Webhook{}},
		{"atoll webhook change", nil, webhooks.Webhook{}},
		{"atoll webhook show", nil, webhooks.Webhook{}},
		{"atoll webhook retry", nil, webhooks.Webhook{}},
		{"atoll webhook pause", nil, webhooks.Webhook{}},
		{"atoll webhook resume", nil, webhooks.Webhook{}},
		{"atoll upstream add", nil, upstreams.Upstream{}},
		{"atoll upstream change", nil, upstreams.Upstream{}},
		{"atoll upstream list", nil, []upstreams.Upstream{}},
		{"atoll upstream remove", nil, upstreams.RemovedUpstream{}},
		{"atoll events", nil, events.Event{}}, // one a line
		{"atoll access", []string{"app"}, permissions.Access{}},
		{"atoll whoami", nil, permissions.OwnPermissions{}},
		{"atoll group list", []string{}, []permissions.Group{}},
		{"atoll user check", nil, access.UserCheck{}},
		{"atoll user invite", nil, access.AccountAnswer{}},
		{"atoll user disable", nil, access.Departed{}},
		{"atoll user logout", nil, access.Departed{}},
		{"atoll user remove", nil, access.Departed{}},
		{"atoll robot disable", nil, access.Departed{}},
		{"atoll robot remove", nil, access.Departed{}},
		{"atoll advisories status", []string{}, vulnerabilities.Status{}},
		{"atoll advisories load", nil, vulnerabilities.Status{}},
		{"atoll advisories unload", nil, struct{}{}},
		{"atoll image vulnerabilities", nil, vulnerabilities.Image{}},
		{"atoll image packages", nil, packages.Listing{}},
		{"atoll find", nil, packages.Matches{}},
		{"atoll inventory status", []string{}, inventoryStatus{}},
		{"atoll inventory retry", nil, packages.Retried{}},
		{"atoll dump", []string{}, configfile.ConfigDump{}},
		{"atoll apply", nil, configfile.ApplyResult{}},
		{"atoll backup check", nil, backup.CheckSummary{}},
		{"atoll restore abandon", nil, backups.RestoreState{}},
		{"atoll continue", nil, clusterapi.Continuation{}},
		{"atoll repository describe", []string{"app", "x"}, contents.RepositoryDetails{}},
		{"atoll mirror check", nil, diagnosis.Diagnosis{}},
		{"atoll upstream check", nil, diagnosis.Diagnosis{}},
		{"atoll pull", nil, pull.Result{}},
		{"atoll edge token", []string{"--group=gpu"}, edges.EdgeToken{}},
		{"atoll edge tokens", []string{"--group=gpu"}, []edges.EdgeToken{}},
		{"atoll edge list", nil, []edges.Edge{}},
		{"atoll edge remove", nil, edges.RemovedEdge{}},
		{"atoll edge group list", []string{}, []edges.EdgeGroup{}},
		{"atoll edge group set", nil, edges.EdgeGroup{}},
		{"atoll edge group remove", nil, edges.EdgeGroup{}},
		{"atoll edge revoke", nil, edges.EdgeGroup{}},
		{"atoll warm", nil, edges.WarmImage{}},
		{"atoll warm stop", nil, edges.WarmImage{}},
		{"atoll warm list", []string{"--group=gpu"}, edges.WarmSet{}},
		{"atoll warm rule add", nil, edges.WarmRule{}},
		{"atoll warm rule remove", nil, edges.WarmRule{}},
		{"atoll gate list", []string{}, gates.GateList{}},
		{"atoll gate check", []string{"app:one"}, gates.GateVerdict{}},
		{"atoll gate report", []string{}, gates.GateReport{}},
		{"atoll gate ban", nil, gates.RulingAnswer{}},
		{"atoll gate except", nil, gates.RulingAnswer{}},
		{"atoll gate revoke", nil, gates.Ruling{}},
		{"atoll project add", []string{"shop", "--owner=user:ann"}, projects.ProjectAnswer{}},
		{"atoll project show", []string{"shop"}, projectcommands.ShownProject{}},
		{"atoll project list", []string{}, []projects.ProjectSummary{}},
		{"atoll project member list", []string{"shop"}, []projects.Member{}},
		{"atoll project rules", []string{"shop"}, map[string]string{}},
		{"atoll project change", nil, projects.ProjectAnswer{}},
		{"atoll project member add", nil, projects.ProjectAnswer{}},
		{"atoll project member remove", nil, projects.ProjectAnswer{}},
		{"atoll project remove", nil, projects.ProjectRemoval{}},
		{"atoll signer list", []string{}, []signers.Signer{}},
		{"atoll signer add", nil, signers.Signer{}},
		{"atoll signer change", nil, signers.Signer{}},
		{"atoll signer show", nil, signers.Signer{}},
		{"atoll signer remove", nil, signers.Signer{}},
		{"atoll address list", []string{}, []addresses.FloatingAddress{}},
		{"atoll address add", nil, api.List[addresses.FloatingAddress]{}},
		{"atoll address remove", nil, struct{}{}},
		{"atoll ca registry", nil, clusterapi.RegistryCA{}},
		{"atoll edge group rotate", []string{"gpu"}, edges.EdgeGroup{}},
		{"atoll keys list", []string{}, []keys.Key{}},
		{"atoll refuse", nil, entries.RefusedEntry{}},
		{"atoll standby token", []string{"--name=second"}, standbys.StandbyToken{}},
		{"atoll standby status", []string{}, standbys.SiteStatus{}},
		{"atoll standby remove", []string{"second"}, standbys.SiteStatus{}},
		{"atoll standby follow", nil, standbys.SiteStatus{}},
		{"atoll standby promote", nil, standbys.SiteStatus{}},
		{"atoll standby rescue", nil, standbys.RescueReport{}},
		{"atoll check", nil, checkcommand.Report{}},
		{"atoll issuer add", []string{"prod", "--kubernetes", "--keys=testdata/issuer.jwks", "--audience=registry"}, issuers.Issuer{}},
		{"atoll issuer change", []string{"prod", "--login-life=1h"}, issuers.Issuer{}},
		{"atoll issuer list", []string{}, []issuers.Issuer{}},
		{"atoll issuer show", []string{"prod"}, issuers.Issuer{}},
		{"atoll issuer remove", []string{"prod"}, issuers.Issuer{}},
		{"atoll node list", []string{}, []clusterapi.NodeStatus{}},
		{"atoll node maintenance", nil, clusterapi.Maintenance{}},
		{"atoll upgrade replicas", nil, struct{}{}},
		{"atoll upgrade certs", nil, struct{}{}},
		{"atoll upload list", []string{}, []uploads.Upload{}},
		{"atoll upload cancel", nil, uploads.CancelledUploads{}},
		{"atoll backup now", nil, []backups.NodeBackups{}},
		{"atoll cluster freeze", []string{"--reason=a move"}, freeze.Freeze{}},
		{"atoll cluster unfreeze", []string{}, freeze.Freeze{}},
		{"atoll cluster refill", nil, cluster.ShownTask{}},
		{"atoll cluster seal status", []string{}, keys.Sealing{}},
		{"atoll cluster seal rotate", nil, keys.Sealing{}},
		{"atoll image trace", []string{"app:one"}, gates.ImageTrace{}},
		{"atoll running report", nil, running.Reported{}},
		{"atoll running list", []string{}, []running.RunningImage{}},
		{"atoll running reporter list", []string{}, []running.Reporter{}},
		{"atoll running reporter remove", nil, running.Reporter{}},
		{"atoll upstream waiting", []string{}, []upstreams.SightedImage{}},
		{"atoll upstream withdrawn", []string{}, []upstreams.SightedImage{}},
		{"atoll gate add", nil, rulecommands.Change{}},
		{"atoll gate remove", nil, rulecommands.Change{}},
		{"atoll immutable add", nil, rulecommands.Change{}},
		{"atoll immutable remove", nil, rulecommands.Change{}},
		{"atoll retention add", nil, rulecommands.Change{}},
		{"atoll retention remove", nil, rulecommands.Change{}},
		{"atoll immutable list", []string{}, []rulecommands.Rule{}},
		{"atoll retention list", []string{}, []rulecommands.Rule{}},
		{"atoll why", nil, access.WhyAnswer{}},
	}
}

// inventoryStatus is a type that its command has for itself.
type inventoryStatus struct {
	*packages.Status
	Unexamined []packages.UnexaminedLayer `json:"unexamined"`
}

// offeredJSON lists the JSON that commands print and files have, and the fields of all
// types in it.
func offeredJSON(t *testing.T, today offers) {
	t.Helper()
	listed := map[string]bool{}
	for _, printed := range printedJSONs("") {
		listed[printed.command] = true
		today.add(t, "prints "+printed.command+" --json", jsonType(t, today, reflect.TypeOf(printed.answer)))
	}
	var walk func(cmd *cobra.Command)
	walk = func(cmd *cobra.Command) {
		for _, sub := range cmd.Commands() {
			walk(sub)
		}
		// A new command needs its line by the time of its release. That the old ones keep --json is in the list of flags.
		if path, _ := offeredPath(t, cmd); *updateOffered && cmd.Flag("json") != nil && !listed[path] {
			t.Errorf("%s has --json: add what it prints to printedJSONs", cmd.CommandPath())
		}
	}
	walk(distinctCommands())
	today.add(t, "file dev.json", jsonType(t, today, reflect.TypeFor[dev.File]()))
	today.add(t, "file audit log", jsonType(t, today, reflect.TypeFor[audit.AuditRecord]()))
	today.add(t, "file backup.json", jsonType(t, today, reflect.TypeFor[backup.BackupSummary]()))
}

// jsonType says how a type looks in JSON. An object has the name of its Go type, without
// the package, which may be another one some day; its fields are added to the list.
func jsonType(t *testing.T, today offers, of reflect.Type) string {
	t.Helper()
	if of.Kind() == reflect.Pointer {
		return jsonType(t, today, of.Elem())
	}
	switch of {
	case reflect.TypeFor[time.Time]():
		return "time"
	case reflect.TypeFor[time.Duration]():
		return "nanoseconds"
	case reflect.TypeFor[[]byte]():
		return "base64"
	}
	if of.Implements(reflect.TypeFor[json.Marshaler]()) || of.Implements(reflect.TypeFor[encoding.TextMarshaler]()) {
		t.Errorf("%s writes itself into JSON: say here how that looks", of)
	}
	switch of.Kind() {
	case reflect.Slice:
		return "list of " + jsonType(t, today, of.Elem())
	case reflect.Map:
		return "map to " + jsonType(t, today, of.Elem())
	case reflect.String:
		return "text"
	case reflect.Bool:
		return "bool"
	case reflect.Float32, reflect.Float64:
		return "number"
	case reflect.Struct:
		for _, field := range reflect.VisibleFields(of) {
			if !field.IsExported() || field.Anonymous {
				continue // the fields of what is embedded come by themselves
			}
			name, options, _ := strings.Cut(field.Tag.Get("json"), ",")
			if name == "" {
				name = field.Name
			}
			is := jsonType(t, today, field.Type)
			if options != "" {
				is += ", " + options
			}
			today.add(t, "json "+typeName(of)+"."+name, is)
		}
		return typeName(of)
	}
	if value := reflect.Zero(of); value.CanInt() || value.CanUint() {
		return "integer"
	}
	t.Errorf("say here how %s looks in JSON", of)
	return ""
}

// typeName is what the list calls a type. Three have been in another package, with longer names.
func typeName(of reflect.Type) string {
	switch of {
	case reflect.TypeFor[dev.File]():
		return "devFile"
	case reflect.TypeFor[dev.Node]():
		return "devFileNode"
	case reflect.TypeFor[dev.Line]():
		return "devLine"
	case reflect.TypeFor[transfer.Report]():
		return "transferReport"
	case reflect.TypeFor[debug.Report]():
		return "debugReport"
	case reflect.TypeFor[api.List[addresses.FloatingAddress]]():
		return "addressList"
	}
	switch home := path.Base(of.PkgPath()); home {
	case "check", "diagnosis", "packages", "pull", "vulnerabilities": // Their types have names like Status, which others have too.
		return home + of.Name()
	}
	return of.Name()
}

// checkJSON fails unless an answer is a value of the type of like, with nothing more and
// nothing less.
func checkJSON(t *testing.T, what string, answer []byte, like any) {
	t.Helper()
	decoder := json.NewDecoder(bytes.NewReader(answer))
	decoder.DisallowUnknownFields()
	for first := true; first || decoder.More(); first = false { // verify answers with several
		value := reflect.New(reflect.TypeOf(like))
		from := decoder.InputOffset()
		if err := decoder.Decode(value.Interface()); err != nil {
			t.Errorf("%s answers no %T: %v: %s", what, like, err, answer)
			return
		}
		var was, is bytes.Buffer
		again, err := json.Marshal(value.Interface())
		if err == nil {
			err = json.Compact(&was, answer[from:decoder.InputOffset()])
		}
		if err == nil {
			err = json.Compact(&is, again)
		}
		if err != nil || was.String() != is.String() {
			t.Errorf("%s answers\n%s\nwhich as %T is\n%s, %v", what, was.String(), like, is.String(), err)
		}
	}
}
