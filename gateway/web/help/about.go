package help

import (
	"slices"
	"strings"
)

// usualWords has the sections for the words that other programs use, and that our headings lack or use for something else.
var usualWords = map[string]string{
	"purge":                                "space#space-now retention",
	"prune cleanup clean":                  "space#garbage-collection retention",
	"snapshot":                             "backup",
	"readonly read-only":                   "operations#freeze-the-registry",
	"quota":                                "quotas",
	"rollback undo revert":                 "undo#restore-an-overwritten-or-deleted-tag",
	"downgrade":                            "upgrade#go-back",
	"audit":                                "audit",
	"immutable immutability":               "projects#immutable-tags-and-retention",
	"ingress reverse-proxy":                "proxies",
	"proxy cache proxy-cache pull-through": "upstreams",
	"rename move mv retag":                 "push#copy-or-rename-an-image",
	"can-i rbac acl permission":            "access#who-has-access",
	"replicate replication sync":           "mirrors standby",
	"scan scanner cve trivy":               "vulnerabilities",
	"sign cosign":                          "signatures",
	"ldap oidc sso":                        "login",
	"notification notify":                  "webhooks",
	"metric prometheus":                    "monitoring",
	"push":                                 "push",
	"df du":                                "space#usage",
	"pod container":                        "running",
	"namespace organization team":          "projects",
	"failover":                             "standby",
	"cordon uncordon":                      "operations#maintenance",
	"sbom":                                 "vulnerabilities#list-packages-or-export-an-sbom",
	"preheat":                              "edges#warm-images",
	"unban allowlist cve-allowlist":        "gates#bans-and-exceptions",
	"undrain":                              "operations#remove-a-node",
	"lifecycle autoprune":                  "retention",
	"dashboard grafana monitor monitoring": "monitoring web-ui",
	"ui gui":                               "web-ui",
	"pull-secret imagepullsecret":          "pull-secrets",
	"storage disk":                         "space requirements",
	"s3 bucket":                            "backup#s3",
	"label":                                "retention#expire-tags-by-a-label",
	"chat slack mattermost":                "webhooks#tell-a-chat",
	"tls cert certificate":                 "tls",
	// These fit only after their subject.
	"tag+lock image+lock tag+protect image+protect": "projects#immutable-tags-and-retention",
	"tag+expire image+expire":                       "retention",
	"upgrade+rollback cluster+rollback":             "upgrade#go-back",
	"cluster+lock":                                  "operations#freeze-the-registry",
	"project+readonly project+read-only":            "projects#members",
}

// About returns the sections that are about a word, or none: a search finds something for nearly every word, but seldom what was meant.
// Beside the usual words, a page counts if its title has the word, and a section if its title also has a subject, such as a command's name.
func About(word, subject string) (sections []Section) {
	for _, wanted := range []string{subject + "+" + word, word} {
		for words, topics := range usualWords {
			if slices.ContainsFunc(strings.Fields(words), func(usual string) bool { return stem(usual) == stem(strings.ToLower(wanted)) }) {
				for topic := range strings.FieldsSeq(topics) {
					section, _ := Find(topic) // A test finds all of them.
					sections = append(sections, section)
				}
				return sections
			}
		}
	}
	terms := termsOf(word+" "+subject, maxTerms)
	for _, match := range Search(word + " " + subject) {
		title := termsOf(match.Title, -1)
		isTitle := match.Anchor == "" || subject != ""
		if len(termsOf(word, 1)) > 0 && isTitle && match.Page != "commands" && !slices.ContainsFunc(terms, func(term string) bool { return !slices.Contains(title, term) }) {
			sections = append(sections, match.Section)
		}
	}
	return sections
}
