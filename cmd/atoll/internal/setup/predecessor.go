package setup

import (
	"context"
	"crypto/x509"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/node/backup"
)

// backupsTimeout bounds the look at the backups, which reads one metadata file.
const backupsTimeout = time.Minute

// checkBackups looks for another cluster's backups at backup.to, and says what its clients would miss here.
func (f *founder) checkBackups(ctx context.Context) {
	location := backup.Location{Path: f.cfg.Backup.To, KeyFile: f.cfg.Backup.KeyFile, S3: f.cfg.Backup.S3}
	if location.Path == "" {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, backupsTimeout)
	defer cancel()
	found, err := location.Predecessor(ctx, f.clusterID)
	if err != nil {
		f.report(warning, "can't tell whether %s has backups already: try 'atoll backup check' (%v)", location.Path, err)
	}
	if found == nil {
		return
	}
	f.predecessor = found
	f.report(passed, "%s has backups of cluster %s up to %s, which stay as they are", location.Path, found.Cluster, found.Time.Local().Format(time.DateTime))
	missing := slices.DeleteFunc(slices.Clone(found.Addresses), func(old string) bool {
		return slices.ContainsFunc(f.floating, func(address netip.Addr) bool { return address.String() == old })
	})
	if len(missing) > 0 {
		f.report(warning, "that cluster had the floating addresses %s: give them with --address, or take them out of DNS", strings.Join(missing, ","))
	}
	if len(f.cfg.Registry.TLS.Issue) > 0 {
		f.checkOldCA(found.CA)
	}
}

func (f *founder) checkOldCA(encoded []byte) {
	ca, err := x509.ParseCertificate(encoded)
	if err != nil {
		f.report(warning, "those backups have no CA for clients: give the certificate that the cluster had, or run 'atoll trust' on every client again")
		return
	}
	covered := cluster.DescribeRegistryCA(ca).Names
	for i, name := range covered {
		covered[i], _, _ = strings.Cut(name, "/") // An address has a prefix length.
	}
	if slices.ContainsFunc(f.cfg.Registry.TLS.Issue, func(name string) bool { return !isWithin(name, covered) }) {
		f.report(warning, "that cluster's CA covers only %s, so a restore leaves it out: give the old name with --host", strings.Join(covered, ", "))
	}
}

// sayHowToRestore takes the place of the fingerprint and the password, which the restore would make wrong.
func (f *founder) sayHowToRestore() {
	backups := f.cfg.Backup
	var place strings.Builder
	place.WriteString(backups.To)
	for _, flag := range [][2]string{
		{"--key-file", backups.KeyFile}, {"--s3-endpoint", backups.S3.Endpoint}, {"--s3-credentials-file", backups.S3.CredentialsFile},
		{"--s3-ca", backups.S3.CA}, {"--s3-region", backups.S3.Region}, {"--data", f.cfg.Home()},
	} {
		if flag[1] != "" {
			place.WriteString(" " + flag[0] + " " + flag[1])
		}
	}
	f.say("\nOnce all machines have joined, bring back the old cluster's images and accounts:\n\n  atoll cluster restore --from %s", place.String())
	f.say("\nIf that cluster is gone for good, continue its backups. Run this as the node's user:\n\n  atoll backup --take-over --to %s", place.String())
	f.say("\nFor an empty registry instead, change backup.to in %s, restart the node, and run 'atoll init --host %s'.", f.path, f.host)
}
