package check

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/gateway/transfer/diagnosis"
	"github.com/atollregistry/atoll/gateway/transfer/outbound"
)

// visit is the part of a check at one address. It sends one request at a time.
type visit struct {
	*check
	address netip.Addr
	steps   []Step

	// chains have the certificates that the address and the targets of its redirects have shown, if they were accepted.
	chains []hostChain
	// targets are the hosts that pulls were redirected to.
	targets []string
	// stale is the warning of a node that has answered without the others.
	stale string
}

type hostChain struct {
	host  string
	chain []*x509.Certificate
}

func (v *visit) config() outbound.Config {
	return outbound.Config{URL: v.registry.String(), Address: v.address, User: v.login.user, Password: v.login.password, CA: v.ca, OnResponse: v.see}
}

func (v *visit) see(response *http.Response) {
	host := response.Request.URL.Host
	if response.TLS != nil && !slices.ContainsFunc(v.chains, func(c hostChain) bool { return c.host == host }) {
		v.chains = append(v.chains, hostChain{host, response.TLS.PeerCertificates})
	}
	if r := response.Request; response.StatusCode/100 == 3 && r.Method == http.MethodGet && strings.Contains(r.URL.Path, "/blobs/") {
		if target, err := response.Location(); err == nil && !slices.Contains(v.targets, target.Host) {
			v.targets = append(v.targets, target.Host)
		}
	}
	for _, warning := range response.Header.Values("Warning") {
		if cause, found := strings.CutSuffix(warning, `: this may be out of date"`); found {
			v.stale = strings.TrimPrefix(cause, `299 - "`)
		}
	}
}

func (v *visit) run(ctx context.Context) error {
	cfg := v.config()
	cfg.Agent, cfg.Role = pullAgent, outbound.Upstream // In that role a refused HEAD is repeated as a GET, whose answer has the reason.
	client, err := outbound.New(cfg)
	if err != nil {
		return err
	}
	defer client.Close()
	trial := diagnosis.Begin(ctx, client, v.login.String(), "")
	if v.image.Repository == "" {
		trial.PullAny(ctx)
	} else {
		trial.Pull(ctx, v.image.Repository, cmp.Or(v.image.Digest, v.image.Tag, "latest"))
	}
	if v.stale != "" && !trial.HasFailed() {
		trial.Note("quorum", "", advised{errors.New("the answers may be out of date, since " + v.stale), askStatus})
	}
	if v.pushTo != "" && !trial.HasFailed() {
		v.tryPush(ctx, trial)
	}
	trial.Step(ctx, "redirect", v.judgeRedirects)
	v.judgeTrust(trial)
	place := "proxy"
	if v.address.IsValid() {
		place = v.address.String()
	}
	for _, step := range trial.End().Steps {
		v.steps = append(v.steps, v.stepOf(ctx, place, step.Name, step.Detail, step.Err()))
	}
	return nil
}

func (v *visit) judgeRedirects(context.Context) (string, error) {
	if len(v.targets) == 0 {
		return "", diagnosis.NotChecked("nothing was redirected, which takes a large blob whose home is another node")
	}
	return "followed to " + strings.Join(v.targets, ", "), nil
}

// judgeTrust says whether this machine's engines would accept the connection.
func (v *visit) judgeTrust(trial *diagnosis.Trial) {
	if v.registry.Scheme == "http" && !trial.HasFailed() {
		trial.Note("TLS", "", diagnosis.NotChecked("plain HTTP encrypts nothing, and engines use it only for registries that they treat as insecure"))
	}
	if len(v.chains) == 0 {
		return
	}
	for _, engine := range v.engines {
		detail, err := engine.judge(v.chains[0].chain, v.host(), v.address)
		for _, target := range v.chains[1:] {
			if err == nil {
				err = v.judgeTarget(engine, target)
			}
		}
		trial.Note(engine.name, detail, err)
	}
}

// judgeTarget fails if an engine lacks the CA of a host that the registry sends it to. It uses the registry's CAs there.
func (v *visit) judgeTarget(e engine, target hostChain) error {
	_, err := e.judge(target.chain, v.host(), v.address)
	if refused, is := errors.AsType[advised](err); is {
		refused.error = fmt.Errorf("at %s, %w", target.host, refused.error)
		return refused
	}
	return err
}
