package policy

import "testing"

func TestDevelopersDoNotChooseTheAdvisories(t *testing.T) {
	rules := Compile(Initial())
	developer := Subject{Kind: User, Name: "ann", Groups: []string{"developers"}}
	if rights := rules.Rights(developer, ClusterProject+"/advisories"); rights != Pull {
		t.Errorf("a developer may %s there", rights)
	}
	if rights := rules.Rights(developer, "atoll-tools/app"); !rights.Has(Push) {
		t.Errorf("a developer may only %s elsewhere", rights)
	}
}
