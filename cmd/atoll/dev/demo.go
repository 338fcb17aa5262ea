package dev

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/cmd/atoll/input"
	"github.com/atollregistry/atoll/cmd/atoll/internal/demo"
	"github.com/atollregistry/atoll/node/operator/socket"
)

const (
	// demoKeyFile, in the cluster's folder, has the public key of the demo's signatures. It is written last, so it also says that the
	// demo is whole.
	demoKeyFile = "demo.pub"
	// demoTimeout bounds the filling on a busy machine.
	demoTimeout = 5 * time.Minute
	// demoZones is the least number of zones of which one may fail.
	demoZones = 3
)

// hasDemo reports whether the cluster in a folder was filled with the demo.
func hasDemo(dir string) bool { return input.Exists(filepath.Join(dir, demoKeyFile)) }

// spreadOverZones puts the nodes into made-up racks, so that the demo shows what may fail.
func (p *clusterPlan) spreadOverZones() {
	for i := range p.nodes {
		p.nodes[i].zone = fmt.Sprint("rack-", i%demoZones+1)
	}
}

// fillDemo fills the cluster unless an earlier start has. Its users get the password.
func (d *cluster) fillDemo(ctx context.Context, password string) error {
	if hasDemo(d.plan.dir) {
		return nil
	}
	d.report.progress("filling the cluster with the demo")
	ctx, cancel := context.WithTimeout(ctx, demoTimeout)
	defer cancel()
	transport := &http.Transport{}
	defer transport.CloseIdleConnections()
	if d.plan.auth {
		authority, err := os.ReadFile(d.plan.certificate.CA)
		if err != nil {
			return err
		}
		transport.TLSClientConfig = &tls.Config{RootCAs: x509.NewCertPool()}
		transport.TLSClientConfig.RootCAs.AppendCertsFromPEM(authority) // Without it, the first request says what is wrong.
	}
	began := time.Now()
	key, err := demo.Fill(ctx, demo.Cluster{
		Host: d.plan.host(), PlainHTTP: !d.plan.auth, Client: &http.Client{Transport: transport}, Operator: socket.Node(d.plan.nodes[0].data), Password: password,
	})
	if err != nil {
		return err
	}
	d.report.event(zerolog.InfoLevel, "", fmt.Sprintf("the demo was pushed in %.1f s", time.Since(began).Seconds()))
	return os.WriteFile(filepath.Join(d.plan.dir, demoKeyFile), key, 0o644)
}

// demoTour says where to look.
func (d *cluster) demoTour() string {
	login := ""
	if d.plan.auth {
		login = fmt.Sprintf(`
Your browser will warn of the certificate, which this cluster has made itself. Log in as %s,
or with the same password as ben, who owns the project shop, or dana, who owns payments.
`, adminName)
	}
	return fmt.Sprintf(`
The demo is made up, also its advisories. Its images can be pulled, but not run. Look at:

  %[1]s/ui/
  %[1]s/ui/repository?name=shop/web
  %[1]s/ui/vulnerabilities?repository=shop/web&reference=2.4.0
  %[1]s/ui/image?repository=shop/charts/shop&reference=1.4.0
  %[1]s/ui/image?repository=ml/support-assistant&reference=q4
  %[1]s/ui/project?name=payments
%[2]s
The public key of its signatures is in %[3]s. Ctrl-C stops the cluster.

`, d.plan.url, login, filepath.Join(d.plan.dir, demoKeyFile))
}
