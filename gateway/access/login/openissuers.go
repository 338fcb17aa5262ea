package login

import (
	"net/url"
	"strings"
)

// openIssuers has the hosts that issue tokens to anybody with an account there, for any audience. Each has a claim that only one
// owner's tokens have.
var openIssuers = map[string]string{
	"token.actions.githubusercontent.com": "repository_owner_id=NUMBER",
	"gitlab.com":                          "namespace_id=NUMBER",
	"codeberg.org":                        "repository_owner=NAME",
	"accounts.google.com":                 "hd=DOMAIN",
	"agent.buildkite.com":                 "organization_slug=NAME",
	"app.terraform.io":                    "terraform_organization_id=ID",
	"cognito-identity.amazonaws.com":      "sub=ID",
}

// ClaimToRequire returns an example of the claim that an issuer's tokens must be checked for, if it serves strangers; empty otherwise.
func ClaimToRequire(issuerURL string) string {
	address, err := url.Parse(issuerURL)
	if err != nil {
		return ""
	}
	return openIssuers[strings.TrimSuffix(strings.ToLower(address.Hostname()), ".")]
}
