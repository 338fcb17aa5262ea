package web

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/atollregistry/atoll/gateway/api/projects"
)

// ruleForm is a dialog that adds or changes a project's rule of immutable tags or of retention.
type ruleForm struct {
	// Values are those of its fields; nil for a rule that has more than the form, and is changed as text.
	url.Values
	// Number and Revision are as in gateForm, and so is Open.
	Number   int
	Revision uint64
	Open     bool
}

// ruleFormsOf returns, by their buttons, a form for a new rule and one for each rule of a project. With unsaved, the one that was sent is open.
func ruleFormsOf(r *http.Request, project projects.Project, unsaved bool) map[string][]ruleForm {
	fields := map[string][]url.Values{"immutable-add": {{}}, "retention-add": {{}}}
	for _, rule := range project.Immutable {
		fields["immutable-add"] = append(fields["immutable-add"], patternFields(rule.Repositories, rule.Tags))
	}
	for _, rule := range project.Retention {
		fields["retention-add"] = append(fields["retention-add"], retentionFields(rule))
	}
	forms := map[string][]ruleForm{}
	for do, all := range fields {
		for number, values := range all {
			form := ruleForm{Values: values, Number: number}
			if number > 0 {
				form.Revision = project.Revision
			}
			sent := formText(r, "do") == do && cmp.Or(formText(r, "replaces"), "0") == fmt.Sprint(number)
			if unsaved && sent && (number == 0 || formText(r, "revision") == fmt.Sprint(project.Revision)) {
				form.Values, form.Open = r.PostForm, true
			}
			forms[do] = append(forms[do], form)
		}
	}
	return forms
}

func patternFields(repositories, tags []string) url.Values {
	return url.Values{"repositories": {strings.Join(repositories, ", ")}, "tags": {strings.Join(tags, ", ")}}
}

// retentionFields returns nil unless the fields hold all of a rule.
func retentionFields(rule projects.RetentionEntry) url.Values {
	if len(rule.NewestOf)+len(rule.Labels) > 0 || rule.ExpireByLabel || rule.ByImage || rule.NewestUntagged > 0 {
		return nil
	}
	fields := patternFields(rule.Repositories, rule.Tags)
	if rule.Newest > 0 {
		fields.Set("newest", fmt.Sprint(rule.Newest))
	}
	for name, age := range map[string]string{"pushed": rule.PushedWithin, "pulled": rule.PulledWithin, "untagged": rule.UntaggedAfter} {
		days, isDays := strings.CutSuffix(age, "d")
		if age != "" && !isDays {
			return nil
		}
		fields.Set(name, days)
	}
	return fields
}

// FormFor returns the id of the dialog that changes a rule. do is the button of its form.
func (v projectView) FormFor(do string, number int) string {
	if forms := v.RuleForms[do]; number >= len(forms) || forms[number].Values == nil {
		return "rules-save"
	}
	return fmt.Sprint(do, "-", number)
}
