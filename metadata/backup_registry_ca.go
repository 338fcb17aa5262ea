package metadata

import "github.com/atollregistry/atoll/proto"

// DefinesRegistryCA is the kind of definition whose record is a proto.RegistryCertificate with only the CA that clients trust.
const DefinesRegistryCA = "registry CA"

// AwaitedCALevel is the level from which a cluster keeps a restored CA until it has its seal key.
const AwaitedCALevel = 7

func init() { declareDefinitions(DefinesRegistryCA, (*Store).defineRegistryCA) }

// registryCAOf returns what a backup has of the registry's certificate. Whoever has the CA's key can pass for the registry.
func registryCAOf(record *proto.RegistryCertificate, encrypted bool) *proto.RegistryCertificate {
	if !encrypted || len(record.GetCa()) == 0 {
		return nil
	}
	return &proto.RegistryCertificate{
		Ca: record.GetCa(), CaKey: record.GetCaKey(), CaCrossCertificate: record.GetCaCrossCertificate(), Sealed: record.GetSealed(),
	}
}

func (s *Store) defineRegistryCA(define defineFunc) error {
	record, err := s.RegistryCertificate()
	if len(record.GetCa()) > 0 {
		define("for clients", registryCAOf(record, true))
	}
	return err
}
