package config

import "github.com/atollregistry/atoll/cmd/atoll/input"

// authSettings are those about logins.
func authSettings() []Setting {
	return []Setting{
		{"auth.enabled", input.Bool, "require login, and enforce the cluster's policy; without it, everyone may do everything"},
		{"auth.everybody-operates", input.Bool, "without login, let everyone on this machine operate the cluster, too; only if registry.listen is a loopback address"},
		{"auth.no-operate-by-password", input.Bool, "the same as auth.refuse-passwords: operators"},
		{"auth.refuse-passwords", input.Keyword, "for whom a password or personal secret is not enough, so that an issuer's second factor counts: nobody, operators or everybody; set it on all nodes"},
		{"auth.min-password-length", input.Number, "least number of characters in a new password, 8 to 72 (default: 8 bytes)"},
		{"auth.session-life", input.Duration, "lifetime of a login to the web UI or with 'atoll login'"},
		{"auth.session-idle", input.Duration, "time without use after which such a login ends; 0 for never"},
		{"auth.logout-at-issuer", input.Bool, "have a logout in the web UI end the session at the issuer too"},
		{"auth.banner", input.Text, "text that the web UI shows before the login"},
		{"auth.service", input.Text, "the registry's name in tokens, the same on all nodes"},
		{"auth.realm", input.Text, "URL of the token service as clients reach it (default: /token on the requested host)"},
		{"auth.token-life", input.Duration, "lifetime of tokens"},
		{"auth.refresh-life", input.Duration, "lifetime of refresh tokens, which docker stores instead of the password, and which don't work in Kubernetes pull secrets; 0 for none"},
		{"auth.htpasswd", input.File, "file with further users, as written by htpasswd -B, the same on all nodes"},
		{"auth.issuers", input.Issuers, "OpenID Connect issuers whose tokens are accepted, and where people log in with a browser: issuer, audience, prefix, username-claim, groups-claim, required-claim, ca, client-id, client-secret-file, scopes and name of each"},
		{"auth.login-life", input.Duration, "minimum lifetime of an issuer's token, counted from its issue, so that the login of a pipeline outlasts its job; 0 for the token's own"},
		{"auth.ldap.url", input.List, "servers of an LDAP directory with further users, in the order in which they are tried: ldaps://HOST, or ldap://HOST for StartTLS"},
		{"auth.ldap.no-tls", input.Bool, "send passwords to ldap:// servers in clear text"},
		{"auth.ldap.old-tls", input.Bool, "also accept TLS 1.0 and 1.1, RSA key exchange and 3DES, for servers that have nothing better"},
		{"auth.ldap.ca", input.File, "file with the CAs of the servers' certificates (default: those of the system)"},
		{"auth.ldap.bind-dn", input.Text, "DN to bind as when searching for users and groups (default: an anonymous bind)"},
		{"auth.ldap.bind-password-file", input.File, "file with the password of auth.ldap.bind-dn"},
		{"auth.ldap.user-base", input.Text, "base DN of the search for users"},
		{"auth.ldap.user-attribute", input.Text, "attribute with the name to log in with (default: uid)"},
		{"auth.ldap.user-filter", input.Text, "additional LDAP filter that users must match"},
		{"auth.ldap.group-base", input.Text, "base DN of the search for groups; without it, users have no LDAP groups"},
		{"auth.ldap.group-attribute", input.Text, "attribute with a group's name (default: cn)"},
		{"auth.ldap.group-filter", input.Text, "LDAP filter for the groups of a user, with {dn} for the user's DN, {name} for their name and {uid} for their uid (default: groups that list the DN or the name as a member)"},
		{"auth.ldap.prefix", input.Text, "prefix of LDAP users and groups in the policy, such as \"ldap:\""},
	}
}
