package signers

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/gates"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

// everywhere is the pattern of a signer that is bound to no repositories.
const everywhere = "**"

// NewSigner is a signer to add.
type NewSigner struct {
	Name string `json:"name" maxLength:"64" doc:"What gates and pages call it, like release."`
	SignerSettings
}

// SignerSettings say whose signatures count, and where. A signer has a key, or a root with an issuer and an identity, or a CA with an
// identity. In a change, what is left out stays, unless the signer becomes one of another kind.
type SignerSettings struct {
	Key          string   `json:"key,omitempty" doc:"A public key of cosign in PEM: ECDSA, RSA or Ed25519."`
	Root         string   `json:"root,omitempty" doc:"For keyless signatures, the text of Sigstore's trusted_root.json."`
	CA           string   `json:"ca,omitempty" doc:"For notation, the certificates of root CAs in PEM."`
	Issuer       string   `json:"issuer,omitempty" maxLength:"1000" doc:"With a root, the OIDC issuer that certificates must name."`
	Identity     string   `json:"identity,omitempty" maxLength:"1000" doc:"With a root, the whole name in certificates, where * stands for any text. With a CA, the subject of the signing certificate, or * for any."`
	Repositories []string `json:"repositories,omitempty" doc:"Where its signatures count: names, or patterns like team/**. By default ** for everywhere."`
	DryRun       bool     `json:"dry_run,omitempty" doc:"Say which images this would stop or open, and change nothing."`
}

// Record returns the signer with these settings. Texts get one form, so that a key has the same revision from a file as from a page.
func (s SignerSettings) Record(name string) *proto.Signer {
	text := func(given string) string {
		if given = strings.TrimSpace(strings.ReplaceAll(given, "\r\n", "\n")); given == "" {
			return ""
		}
		return given + "\n"
	}
	record := &proto.Signer{
		Name: name, Key: text(s.Key), TrustedRoot: text(s.Root), Authorities: text(s.CA), Issuer: strings.TrimSpace(s.Issuer), Identity: strings.TrimSpace(s.Identity),
	}
	if !slices.Contains(s.Repositories, everywhere) {
		record.Repositories = slices.Compact(slices.Sorted(slices.Values(s.Repositories)))
	}
	record.Revision = metadata.SignerRevision(record)
	return record
}

// over fills in what a change leaves out.
func (s SignerSettings) over(old *proto.Signer) SignerSettings {
	if len(s.Repositories) == 0 {
		s.Repositories = old.GetRepositories()
	}
	if s.Key == "" && s.Root == "" && s.CA == "" {
		s.Key, s.Root, s.CA = old.GetKey(), old.GetTrustedRoot(), old.GetAuthorities()
	}
	if kindOf(s.Record("")) == kindOf(old) {
		s.Issuer, s.Identity = cmp.Or(s.Issuer, old.GetIssuer()), cmp.Or(s.Identity, old.GetIdentity())
	}
	return s
}

func (r *routes) add(ctx context.Context, in *struct{ Body NewSigner }) (Signer, error) {
	if err := r.store.CatchUp(ctx); err != nil {
		return Signer{}, err
	}
	if r.store.LocalSigner(in.Body.Name) != nil {
		return Signer{}, &api.Error{Status: http.StatusConflict, Code: "name_taken", Message: "there is a signer " + in.Body.Name + " already: change it, or choose another name"}
	}
	return r.put(ctx, in.Body.Record(in.Body.Name), nil, in.Body.DryRun)
}

// ChangeSignerInput is the input of ChangeSigner.
type ChangeSignerInput struct {
	Name string `path:"name" maxLength:"64"`
	Body SignerSettings
}

func (r *routes) change(ctx context.Context, in *ChangeSignerInput) (Signer, error) {
	old, err := r.find(ctx, in.Name)
	if err != nil {
		return Signer{}, err
	}
	return r.put(ctx, in.Body.over(old).Record(in.Name), old, in.Body.DryRun)
}

func (r *routes) put(ctx context.Context, next, old *proto.Signer, dryRun bool) (Signer, error) {
	summary, err := r.describe(next)
	if err := cmp.Or(err, CheckIdentity(next, old)); err != nil {
		return Signer{}, api.Invalid("%v", err)
	}
	if next.GetRevision() == old.GetRevision() {
		api.SettleAudit(ctx)
		return r.show(ctx, old), nil
	}
	warnings := gates.Tell(ctx, r.api, r.previewer, gates.Change{Signers: []*proto.Signer{next}}, dryRun)
	warnings = append(warnings, r.api.DoubtPatterns(ctx, r.store, next.GetRepositories()...)...)
	if dryRun {
		api.SettleAudit(ctx)
		err = r.store.Precheck(&proto.Command{Body: &proto.Command_PutSigner{PutSigner: &proto.PutSigner{Signer: next}}})
	} else {
		err = r.store.PutSigner(ctx, next, old.GetRevision())
		api.Record(ctx, next.GetName(), audited(next, summary), err)
	}
	if err == nil && !dryRun {
		next, err = r.find(ctx, next.GetName()) // with the time of the change
	}
	if err != nil {
		return Signer{}, metadata.ReasonOnly(err)
	}
	shown := r.show(ctx, next)
	shown.Warnings = warnings
	return shown, nil
}

// audited says for the audit log whom the cluster trusts.
func audited(record *proto.Signer, summary string) string {
	parts := slices.DeleteFunc([]string{kindOf(record), record.GetIdentity(), record.GetIssuer(), summary}, func(part string) bool { return part == "" })
	return fmt.Sprintf("%s; in %s; revision %016x", strings.Join(parts, "; "), cmp.Or(strings.Join(record.GetRepositories(), ", "), everywhere), record.GetRevision())
}

func (r *routes) remover(dryRun bool) func(context.Context, *NamedSigner) (Signer, error) {
	return func(ctx context.Context, in *NamedSigner) (Signer, error) { return r.remove(ctx, in, dryRun) }
}

func (r *routes) remove(ctx context.Context, in *NamedSigner, dryRun bool) (Signer, error) {
	old, err := r.find(ctx, in.Name)
	if err != nil {
		return Signer{}, err
	}
	shown := r.show(ctx, old)
	shown.Warnings = gates.Tell(ctx, r.api, r.previewer, gates.Change{RemovedSigners: []string{in.Name}}, dryRun)
	if dryRun {
		return shown, nil
	}
	err = r.store.DeleteSigner(ctx, old)
	api.Record(ctx, in.Name, audited(old, shown.Summary), err)
	return shown, err
}
