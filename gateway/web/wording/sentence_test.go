package wording

import "testing"

func TestSentence(t *testing.T) {
	for message, want := range map[string]string{
		"wait 5m0s for user:ann: 'atoll policy check user:ann --wait 5m0s'": "Wait 5 minutes for ann: 'atoll policy check user:ann --wait 5m0s'",
		"node n2 was seen 1h0m8s ago, not 5m0s":                             "Node n2 was seen 1 hour 8 seconds ago, not 5 minutes",
		"n2 does not answer":                                                "n2 does not answer",
		"user:ann has no right to push":                                     "Ann has no right to push",
		"can't drain node n1":                                               "Can't drain node n1",
		"":                                                                  "",
		"élan":                                                              "Élan",
		"Already fine":                                                      "Already fine",
		"12 blobs lack shards":                                              "12 blobs lack shards",
		"<b>":                                                               "<b>",
		"\xff\xfe":                                                          "\xff\xfe",
		"'atoll cluster ca status' shows progress": "'atoll cluster ca status' shows progress",
	} {
		if got := Sentence(message); got != want {
			t.Errorf("%q: %q, want %q", message, got, want)
		}
	}
}
