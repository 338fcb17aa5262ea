package wording

import (
	"regexp"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"
)

// The API speaks to programs and to people at a shell: its messages begin in lower case and name commands. On pages they are sentences,
// and name what the pages have for the same.

// pageWords are what pages say for commands.
var pageWords = []struct {
	command *regexp.Regexp
	words   string
}{
	{regexp.MustCompile(`'atoll node remove \S+' takes it out of the cluster`), "you can remove it now"},
	{regexp.MustCompile(`remove it with 'atoll node remove \S+'`), "remove it"},
	{regexp.MustCompile(`run 'atoll node remove \S+'`), "remove it"},
	{regexp.MustCompile(`use 'atoll node remove' for a node`), "remove a node"},
	{regexp.MustCompile(`run 'atoll cluster verify'`), "verify all images on the page Tasks"},
	{regexp.MustCompile(`run 'atoll cluster refill'`), "refill lost layers on the page Tasks"},
	{regexp.MustCompile(`'atoll cluster refill' lists`), "a refill on the page Tasks lists"},
	{regexp.MustCompile(`'atoll node remove \S+' waits`), "its removal waits"},
	{regexp.MustCompile(`run 'atoll node drain \S+ --cancel'`), "cancel the drain"},
	{regexp.MustCompile(`'atoll cluster scrub --now' reads`), "a scrub reads"},
	{regexp.MustCompile(`run 'atoll cluster gc( --skip-grace)?'`), "collect the garbage"},
	{regexp.MustCompile(`'atoll cluster gc --compact' tries`), "the button Compact now tries"},
	{regexp.MustCompile(`run 'atoll delete --forever'`), "delete them for good"},
	{regexp.MustCompile(`check 'atoll retention plan', then run 'atoll retention resume'`), "check the page Retention, and resume it there"},
	{regexp.MustCompile(`'atoll repository usage' shows`), "the page Usage shows"},
	{regexp.MustCompile(`: 'atoll cluster repair' shows the progress of their repair`), ""},
	{regexp.MustCompile(`, and 'atoll cluster repair' shows the progress`), ""},
	{regexp.MustCompile(`'atoll cluster repair' shows the last error`), "the page Cluster shows the last error"},
	{regexp.MustCompile(`; 'atoll node maintenance \S+ --end' ends that`), ""},
	{regexp.MustCompile(`end a drain with 'atoll node drain \S+ --cancel'`), "cancel a drain"},
	{regexp.MustCompile(`'atoll node drain \S+ --wait' waits until it is empty`), "wait until it is empty"},
	{regexp.MustCompile(`run 'atoll node drain \S+ --wait' first`), "drain it first"},
	{regexp.MustCompile(`'atoll upgrade finish' begins it now`), "you can begin it now"},
	{regexp.MustCompile(`'atoll upgrade resume' releases it`), "you can resume it"},
	{regexp.MustCompile(`with 'atoll cluster settings set inventory true'`), "with the setting inventory"},
	{regexp.MustCompile(`see 'atoll security inventory status'`), "see the page Inventory"},
	{regexp.MustCompile(`'atoll upgrade' shows`), "the page Upgrade shows"},
	{regexp.MustCompile(`revoke one with 'atoll robot revoke \S+ ID'`), "revoke one"},
	{regexp.MustCompile(`end one with 'atoll cluster task end'`), "end one"},
	{regexp.MustCompile(`: 'atoll (robot|user|node token|cluster task|cluster settings) list' shows (all|them all|its secrets)`), ""},
	{regexp.MustCompile(` \('atoll policy (show|set)'[^)]*\)`), ""},
	{regexp.MustCompile(`see 'atoll mirror show \S+'|'atoll mirror resume \S+' lets it copy again`), "see the page Mirrors"},
	{regexp.MustCompile(`'atoll webhook resume \S+' sends them`), "resume it on the page Webhooks"},
	{regexp.MustCompile(`see 'atoll webhook show \S+', then 'atoll webhook retry \S+'`), "see the page Webhooks, and retry there"},
	{regexp.MustCompile(`run 'atoll cluster settings set redundancy (\w+)'`), "set redundancy to $1 on the page Settings"},
	{regexp.MustCompile(`'atoll cluster settings set redundancy (\w+)'`), "redundancy set to $1 on the page Settings"},
	{regexp.MustCompile(`do without the rest with 'atoll cluster restore abandon'`), "abandon it"},
	{regexp.MustCompile(`'atoll user enable' lets it log in again`), "enable it to let it log in again"},
	{regexp.MustCompile(`'atoll user logout' ends them now`), "you can end them now on the page Users"},
	{regexp.MustCompile(`: 'atoll project (list|change|member list \S+)' (shows yours|changes it|shows who is)`), ""},
	{regexp.MustCompile(`'atoll project member add [^']*' names one`), "add a member with the role owner"},
	{regexp.MustCompile(`'atoll retention plan [^']*' shows`), "the retention plan shows"},
	{regexp.MustCompile(`'atoll repository access "[^']*"' (lists|shows)`), "the page Who has access $1"},
	{regexp.MustCompile(`confirm this with --stop-images`), "confirm this below"},
	{regexp.MustCompile(`'atoll gate (list|report)' (shows|lists)`), "the page Gates $2"},
	{regexp.MustCompile(` \('atoll gate check' tells more\)`), ""},
	{regexp.MustCompile(`add one with 'atoll security signer add'`), "add one on the page Signers"},
	{regexp.MustCompile(`with 'atoll security signer change --repositories'`), "on the page Signers"},
	{regexp.MustCompile(`'atoll gate report' lists`), "the page Gates lists"},
	{regexp.MustCompile(`confirm that with --without-owner`), "confirm that below"},
	{regexp.MustCompile(`(elete them) with --forever`), "$1 forever"},
	{regexp.MustCompile(`accept this with --confirm \w*`), "begin the removal again to accept this"},
	{regexp.MustCompile(`there is no (user|robot):`), "there is no $1 "},
	{regexp.MustCompile(`give each a secret in the file, or run 'atoll robot rotate NAME'`), "give each a secret on the page Robots"},
	{regexp.MustCompile(`give each a password in the file, or run 'atoll user invite NAME'`), "invite each on the page Users"},
	{regexp.MustCompile(`after 'atoll standby status --wait \w+', or use --force`), "when the lag is small, or promote it by force"},
	{regexp.MustCompile(`after 'atoll standby status --wait \w+'`), "when the lag is small"},
	{regexp.MustCompile(`'atoll standby rescue'`), "a rescue"},
	{regexp.MustCompile(`(run )?'atoll standby remove \S+'`), "forget it on the page Standbys"},
	{regexp.MustCompile(`run 'atoll (mirror|webhook) (pause|resume) NAME'`), "$2 each $1"},
	{regexp.MustCompile(`'atoll cluster restore abandon'`), "abandon the restore"},
	{regexp.MustCompile(`repeat 'atoll retention run'`), "apply the rules again"},
	{regexp.MustCompile(`with 'atoll standby promote --force'`), "by force on the page Standbys"},
	{regexp.MustCompile(`'atoll standby token' prints`), "the page Standbys creates"},
	{regexp.MustCompile(`'atoll standby (status|token)'`), "the page Standbys"},
	{regexp.MustCompile(`\buser:`), ""},
}

// durations are as Go writes them: 5m0s.
var durations = regexp.MustCompile(`\b(\d+h)?(\d+m)?\d+s\b`)

func durationWord(text string) string {
	d, err := time.ParseDuration(text)
	if err != nil {
		return text
	}
	var words []string
	for _, unit := range []struct {
		length time.Duration
		noun   string
	}{{time.Hour, "hour"}, {time.Minute, "minute"}, {time.Second, "second"}} {
		if n := int(d / unit.length); n > 0 || unit.length == time.Second && len(words) == 0 {
			words = append(words, Count(n, unit.noun))
		}
		d %= unit.length
	}
	return strings.Join(words, " ")
}

// Sentence makes a sentence for people of a message of the API.
func Sentence(message string) string {
	for _, page := range pageWords {
		message = page.command.ReplaceAllString(message, page.words)
	}
	message = durations.ReplaceAllStringFunc(message, durationWord)
	first, _, _ := strings.Cut(message, " ")
	if strings.ContainsFunc(first, func(c rune) bool { return !unicode.IsLower(c) && c != '\'' }) || first == "" {
		return message // begins with a name, or as it should
	}
	letter, size := utf8.DecodeRuneInString(message)
	return string(unicode.ToUpper(letter)) + message[size:]
}
