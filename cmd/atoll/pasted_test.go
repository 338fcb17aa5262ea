package main

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/filetest"
)

func TestTypedFilesAreExplainedAlike(t *testing.T) {
	s := startSite(t, 1)
	s.atoll("project add shop")
	file := filepath.Join(t.TempDir(), "typed.yaml")
	for command, right := range map[string]string{
		"config check":       "log:\n  \"level\": info\n",
		"policy set":         "rules: []\nimmutable:\n  - {repositories: [a], tags: [\"v1\"]}\n",
		"project rules shop": "immutable:\n  - tags: [\"v1\"]\n",
		"cluster apply":      "projects:\n  shop: {visibility: \"public\"}\n",
	} {
		for cause, wrong := range map[string]string{
			"has a tab":     strings.ReplaceAll(right, "  ", "\t"),
			"special space": strings.ReplaceAll(right, "  ", "\u00a0\u00a0"),
			"curly quotes":  strings.ReplaceAll(right, `"`, "”"),
			"code fence":    "```yaml\n" + right + "```\n",
		} {
			filetest.Write(t, file, wrong)
			s.refused(command+" "+file, cause)
		}
	}
}

func TestPastedValuesAndSecretsAreExplained(t *testing.T) {
	s := startSite(t, 1)
	folder := t.TempDir()
	expand := strings.NewReplacer("pasted", folder+"/pasted", "hook.yaml", folder+"/hook.yaml", "NODE", "--data="+s.Members[0].Config.Home())
	write := func(name, text string) {
		filetest.Write(t, filepath.Join(folder, name), text)
	}
	write("hook.yaml", "webhooks:\n  hook: {url: 'http://127.0.0.1:1', secret: {file: pasted}}\n")
	const secret = "Zq7mT2xVb9LkP4wRs8NdY3hCf6JgA1uE"
	const fenced, quoted, spaced = "```\n" + secret + "\n```\n", "“" + secret + "”\n", secret + "\u200b\n"
	ofSecret := map[string]string{fenced: "code fence", quoted: "curly quotes", spaced: "!invisible character", secret + "\r\n": "!unless it"}
	ofToken := map[string]string{fenced: "code fence", " \n": "is empty"}
	for command, cases := range map[string]map[string]string{
		"webhook change none --secret-file pasted NODE":               ofSecret,
		"upstream change none --user u --password-file pasted NODE":   ofSecret,
		"mirror change none --user u --password-file pasted NODE":     ofSecret,
		"cluster apply --dry-run hook.yaml NODE":                      ofSecret,
		"robot add ci --secret-file pasted NODE":                      ofSecret,
		"policy check --token pasted app NODE":                        ofToken,
		"issuer change none --token-file pasted NODE":                 ofToken,
		"standby follow https://127.0.0.1:1 --token-file pasted NODE": ofToken,
		"issuer change none --keys pasted NODE":                       {"{“keys”: []}": "curly quotes", fenced: "code fence", "{\t\"keys\"": "!tab"},
		"security signer add s --key pasted NODE":                     {fenced: "code fence", quoted: "curly quotes"},
		"cluster apply --dry-run pasted NODE": {
			"projects:\n  shop: {description: “a”}\n":               "line 2 is in curly quotes",
			"users:\n  lea: {password:" + secret + "}":              "plain space",
			"webhooks:\n  a: {headers: {Key:" + secret + "}}":       "plain space",
			"webhooks:\n  a: {headers: {Key:\u00a0" + secret + "}}": "plain space",
		},
		"config check pasted": {
			"{token:" + secret + "}":               "plain space",
			"auth.issuers: [{audience: “atoll”}]":  "curly quotes",
			"tracing:\n  endpoint:\u00a0" + secret: "special space",
			"zone: a\u00a0# b":                     "warning: " + folder + "/pasted: line 1: a special space",
		},
		"image import --settings pasted": {
			"version: 0.1\nhttp:\n  addr: :5000\u00a0\n": "line 3 begins or ends with",
			"version: 0.1\nhttp:\n  addr:\u00a0:5000\n":  "line 3: a special space",
		},
		"policy set pasted NODE":                  {"rules: []\nimmutable: [{repositories: [é], tags: [a]}]": "has a 'é'"},
		"backup check --from . --key-file pasted": {fenced: "code fence"},
	} {
		for text, says := range cases {
			write("pasted", text)
			var out strings.Builder
			err := run(t.Context(), strings.Fields(expand.Replace(command)), &out, &out)
			s.has(fmt.Sprintf("atoll %s with %q", command, text), fmt.Sprint(out.String(), err), says, "!"+secret)
		}
	}
}
