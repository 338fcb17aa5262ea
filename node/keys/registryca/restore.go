package registryca

import (
	"bytes"
	"context"
	"crypto/x509"
	"fmt"
	"slices"

	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/seal"
	"github.com/atollregistry/atoll/proto"
)

// Restore takes over the CA of a backup, which clients already trust, if it covers the registry's names and its key is not
// sealed. Otherwise it does nothing.
func (i *Issuer) Restore(ctx context.Context, backedUp *proto.RegistryCertificate) error {
	ca, err := x509.ParseCertificate(backedUp.GetCa())
	if err != nil {
		return fmt.Errorf("%w: the backup's CA for clients can't be read: %w", metadata.ErrInvalid, err)
	}
	if len(backedUp.GetCaKey()) == 0 || !i.fits(ca) {
		return nil
	}
	if err := i.Ensure(ctx); err != nil { // Afterwards no node creates one at the same time.
		return err
	}
	record, err := i.Records.RegistryCertificate()
	if err != nil || bytes.Equal(record.GetCa(), ca.Raw) {
		return err
	}
	record.AwaitedCa = nil
	record.Ca = backedUp.GetCa()
	record.CaKey = backedUp.GetCaKey()
	record.CaCrossCertificate = backedUp.GetCaCrossCertificate()
	if err := i.Records.PutRegistryCertificate(ctx, record); err != nil {
		return fmt.Errorf("store the registry's CA: %w", err)
	}
	if err := i.Records.CatchUp(ctx); err != nil {
		return err
	}
	awaitOtherNodes(ctx)
	return nil
}

// Await keeps the CA of a backup whose seal key the cluster lacks, until TakeAwaited can open it or an operator replaces the CA.
func (i *Issuer) Await(ctx context.Context, sealed *proto.RegistryCertificate) error {
	ca, err := x509.ParseCertificate(sealed.GetCa())
	if err != nil || !i.fits(ca) {
		return i.Restore(ctx, sealed)
	}
	if err := i.Ensure(ctx); err != nil {
		return err
	}
	record, err := i.Records.RegistryCertificate()
	if err != nil || bytes.Equal(record.GetCa(), ca.Raw) {
		return err
	}
	record.AwaitedCa = sealed
	return i.Records.PutRegistryCertificate(ctx, record)
}

// TakeAwaited takes that CA over if the keys open it. The CA that has served meanwhile signs it, so clients may trust either.
func (i *Issuer) TakeAwaited(ctx context.Context, keys *seal.Keys) error {
	record, err := i.Records.RegistryCertificate()
	awaited := record.GetAwaitedCa()
	if err != nil || awaited == nil {
		return err
	}
	if keys.OpenFields(awaited); len(awaited.GetCaKey()) == 0 {
		return nil
	}
	if awaited.CaCrossCertificate, err = crossSign(record, awaited.GetCa(), slices.Concat(i.Names, i.nodeHosts())); err != nil {
		return err
	}
	return i.Restore(ctx, awaited)
}

func (i *Issuer) fits(ca *x509.Certificate) bool {
	return !slices.ContainsFunc(i.Names, func(name string) bool { return !permits(ca, name) })
}

// Follow takes over the CA of a standby's primary, or says which name keeps it from that.
func (i *Issuer) Follow(ctx context.Context, primary *proto.RegistryCertificate) error {
	ca, err := x509.ParseCertificate(primary.GetCa())
	if err != nil {
		return fmt.Errorf("read the primary's CA for clients: %w", err)
	}
	for _, name := range i.Names {
		if !permits(ca, name) {
			return fmt.Errorf("images arrive, but the primary's clients won't trust this site, since their CA does not cover %s: "+
				"name this site below the registry's name in registry.tls.issue, or add its name at the primary and replace that CA", name)
		}
	}
	return i.Restore(ctx, primary)
}
