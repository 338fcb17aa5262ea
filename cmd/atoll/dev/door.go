package dev

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/node/operator/remote"
)

const (
	// adminName is the user that dev --auth creates. The default policy gives the group all rights.
	adminName, adminGroup = "admin", "admins"
	// doorTimeout bounds its creation on a busy machine.
	doorTimeout = 30 * time.Second
)

// openDoor creates the first user if login is required, and returns instructions, and the password if it is new.
func (d *cluster) openDoor(ctx context.Context) (text, password string) {
	if !d.plan.auth {
		return "\nLogin is off: anyone who can reach the balancer may push, pull and delete. Use --auth to require login.\n", ""
	}
	host, folder := d.plan.host(), shellLine([]string{d.plan.dir})
	program := programName(d.cfg.executable)
	var b strings.Builder
	fmt.Fprintf(&b, "\nClients must trust the certificate authority %s.\n", d.plan.certificate.CA)
	fmt.Fprintf(&b, "For docker, copy it to /etc/docker/certs.d/%s/ca.crt.\n", host)
	password, err := d.makeAdmin(ctx)
	switch {
	case err != nil:
		d.report.event(zerolog.ErrorLevel, "", fmt.Sprintf("could not create user %s: %v\n  try '%s user add %s --group %s --data %s'",
			adminName, err, program, adminName, adminGroup, folder))
	case password == "":
		fmt.Fprintf(&b, "\nUser %s keeps its password. To change it: %s user passwd %s --data %s\n", adminName, program, adminName, folder)
	default:
		d.report.password(adminName, password)
		fmt.Fprintf(&b, "\nUser %s has all permissions. Its password, shown only once:\n\n  %s\n", adminName, password)
	}
	fmt.Fprintf(&b, "\n  docker login --username %s %s\n", adminName, host)
	return b.String(), password
}

// makeAdmin creates the user unless it exists, and returns its password, which is stored nowhere.
func (d *cluster) makeAdmin(ctx context.Context) (password string, err error) {
	ctx, cancel := context.WithTimeout(ctx, doorTimeout)
	defer cancel()
	for _, n := range d.nodes {
		var accounts *[]access.Account
		accounts, err = remote.Call(ctx, n.plan.data, access.ListAccounts, access.OfKind{Kind: access.KindUser})
		if err != nil {
			continue // not ready; another node is
		}
		if slices.ContainsFunc(*accounts, func(a access.Account) bool { return a.Name == adminName }) {
			return "", nil
		}
		answer, err := remote.Call(ctx, n.plan.data, access.CreateAccount, api.WithBody(access.NewAccount{
			Name: adminName, Kind: access.KindUser, Groups: []string{adminGroup}, Description: "created by atoll dev",
		}))
		if err != nil {
			return "", err
		}
		return string(answer.Secret), nil
	}
	return "", err
}
