package keylist

import (
	"os"

	"github.com/atollregistry/atoll/gateway/api/cluster/keys"
	"github.com/atollregistry/atoll/node/settings"
)

// secretFiles returns the files with keys and secrets that a node's settings name.
func secretFiles(cfg *settings.Config) (found []keys.Key) {
	add := func(setting, path, replace string) {
		if path == "" {
			return
		}
		key := keys.Key{Kind: setting, Name: path, Node: cfg.Name, Replace: replace}
		if info, err := os.Stat(path); err == nil && !info.IsDir() {
			key.Created = timeOf(info.ModTime().UnixMilli())
		}
		found = append(found, key)
	}
	add("seal-key-file", cfg.SealKeyFile, "run 'atoll cluster seal keygen --add FILE', copy the file to all nodes, and run 'atoll cluster seal rotate'")
	add("audit.syslog-key", cfg.Audit.SyslogKey, "install a new pair from your CA")
	add("registry.tls.acme.eab-key-file", cfg.Registry.TLS.ACME.EABKeyFile, "get a new key from the CA, and put it into the file")
	add("cluster.key", cfg.Cluster.Key, "delete DIR/"+cfg.Name+", run 'atoll cluster certs --dir DIR "+cfg.Name+"', install the files, and reload")
	add("registry.tls.key", cfg.Registry.TLS.Key, "install a new pair from your CA, or delete DIR/registry.key and run 'atoll cluster certs --dir DIR --registry NAME'")
	add("backup.key-file", cfg.Backup.KeyFile, "run 'atoll backup keygen FILE', and restart each node with it and a new backup.to")
	add("backup.s3.credentials-file", cfg.Backup.S3.CredentialsFile, "put a new access key into the file, and delete the old one at the S3 server")
	add("auth.ldap.bind-password-file", cfg.Auth.LDAP.BindPasswordFile, "change the password in the directory and in the file")
	add("password-folder", cfg.PasswordFolder, "change each password at its registry and in its file")
	for _, issuer := range cfg.Auth.Issuers {
		add("auth.issuers.client-secret-file", issuer.ClientSecretFile, "change the secret at "+issuer.Issuer+" and in the file")
	}
	return found
}
