package node

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/gateway/access/directory"
	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/listener/certificate"
	"github.com/atollregistry/atoll/gateway/web"
	"github.com/atollregistry/atoll/node/access/issuerkeys"
	"github.com/atollregistry/atoll/node/cluster/upgrade"
	"github.com/atollregistry/atoll/node/health/scrape"
	"github.com/atollregistry/atoll/node/operator"
	"github.com/atollregistry/atoll/node/settings"
)

// logins has the sources of logins. Those that are not configured are nil.
type logins struct {
	htpasswd    *login.Htpasswd
	revocations *certificate.Revocations
	directory   *directory.Directory
	issuers     []login.Issuer
	// sources report their faults to the status.
	sources  []operator.LoginSource
	recorder *login.Recorder
	guesses  login.Guesses
	stale    login.StaleLogins
	// workloads and issuerKeys are for the issuers on record.
	workloads  login.Workloads
	issuerKeys *issuerkeys.Keeper
}

// openAuth returns the gateway's configuration for logins; nil if clients need not log in.
func (p *parts) openAuth() (*login.AuthConfig, error) {
	p.openWorkloads()
	cfg := p.cfg.Auth
	if !cfg.Enabled {
		p.log.Warn().Msg("logins are disabled: everybody may read, write and delete everything (auth.enabled is false)")
		return nil, nil
	}
	auth := &login.AuthConfig{
		Accounts: p.store, Sessions: p.store, Service: cfg.Service, Realm: cfg.Realm, TokenLife: cfg.TokenLife, RefreshLife: cfg.RefreshLife, LoginLife: cfg.LoginLife,
		Recorder: login.NewRecorder(p.store, p.store.LocalPolicy, p.component("gateway"), p.now), Log: p.component("gateway"),
		Used: p.store.NoteAccountUse, SessionUsed: p.store.NoteSessionUse, Guesses: &p.logins.guesses,
		NoOperateByPassword: !cfg.OperatesByPassword(), NoPasswords: cfg.RefusePasswords == settings.RefuseEverybody,
		Rehasher: p.store, StaleLogins: p.watchStaleLogins(), Workloads: &p.logins.workloads,
	}
	p.logins.recorder = auth.Recorder
	p.logins.sources = append(p.logins.sources, operator.LoginSource{Fault: func() string { return "" }, Findings: p.logins.recorder.Findings})
	if cfg.Htpasswd != "" {
		users, err := login.OpenHtpasswd(cfg.Htpasswd, p.component("gateway"))
		if p.unlessMember(err) != nil {
			return nil, fmt.Errorf("auth.htpasswd: %w", err)
		}
		auth.Htpasswd = users
		p.logins.htpasswd = users
		p.followed["auth.htpasswd"] = users
	}
	if file := p.cfg.Registry.TLS.ClientCRL; file != "" {
		lists, err := certificate.OpenRecordedRevocations(file, filepath.Join(p.cfg.Home(), certificate.RevocationRecord), p.component("gateway"))
		if p.unlessMember(err) != nil {
			return nil, fmt.Errorf("registry.tls.client-crl: %w", err)
		}
		auth.CheckCertificate = lists.Check
		p.logins.revocations = lists
		p.optionals.others = append(p.optionals.others, lists.Overdue, func() string {
			if err := lists.Misfit(); err != nil {
				return err.Error()
			}
			return ""
		})
		p.followed["registry.tls.client-crl"] = lists
	}
	directory, err := cfg.LDAP.OpenOn(p.network, p.component("gateway"))
	if err != nil && (directory == nil || p.unlessMember(err) != nil) {
		return nil, err
	}
	if directory != nil {
		auth.Directory = directory
		p.logins.directory = directory
		p.watchLogins(operator.LoginSource{Name: "the directory", Setting: "auth.ldap", Fault: directory.Outage, Findings: directory.Findings}, directory.Fault)
	}
	auth.Browsers = &login.Browsers{Log: p.component("gateway"), LogOutAtIssuer: cfg.LogoutAtIssuer, AlwaysPrompt: cfg.SessionIdle > 0}
	for i, issuer := range cfg.Issuers {
		opened, err := issuer.Open()
		if p.unlessMember(err) != nil {
			return nil, fmt.Errorf("auth.issuers: number %d: %w", i+1, err)
		}
		opened.Network = p.network
		opened.Health = &login.IssuerHealth{}
		p.watchLogins(operator.LoginSource{
			Name: issuer.Issuer, Setting: "auth.issuers", Fault: opened.Health.Fault, Findings: opened.Health.Findings, Misconfigured: opened.Health.Misconfigured,
		}, opened.Health.Fault)
		auth.Issuers = append(auth.Issuers, opened)
	}
	p.logins.issuers = auth.Issuers
	if offers := settings.BrowserIssuers(cfg); len(offers) > 0 && p.cfg.Registry.PublicURL != "" {
		p.log.Info().Strs("issuers", offers).Str("redirect", strings.TrimRight(p.cfg.Registry.PublicURL, "/")+web.Prefix+web.Callback).
			Msg("people can log in at these issuers, which must know this redirect address")
	}
	return auth, nil
}

// watchLogins has the status and a metric tell when a source of logins fails. fault covers outages and mistakes alike.
func (p *parts) watchLogins(source operator.LoginSource, fault func() string) {
	p.logins.sources = append(p.logins.sources, source)
	p.metrics.MustRegister(scrape.Func(func(out scrape.Output) {
		out.Gauge("atoll_login_source_failing", "1 while this node can't ask the directory or an issuer.", "source").
			SetBool(fault() != "", source.Name)
	}))
}

// follow reloads changed files with users, and checks the issuers, until work ends.
func (l *logins) follow(work context.Context, group *errgroup.Group) {
	if l.htpasswd != nil {
		group.Go(func() error { return l.htpasswd.Run(work) })
	}
	if l.revocations != nil {
		group.Go(func() error { return l.revocations.Run(work) })
	}
	for _, issuer := range l.issuers {
		group.Go(func() error { loop.Keep(work, issuer.Watch); return nil })
	}
}

// serverOf returns the Server header of the registry's answers; empty for none.
func serverOf(c settings.RegistryConfig) string {
	if !c.ServerHeader {
		return ""
	}
	return "atoll/" + upgrade.Release()
}
