package login

import "testing"

func TestWeakPasswords(t *testing.T) {
	for weak, passwords := range map[bool][]string{
		true: {
			"x7!kQ2pz", "äöüßéèñç", "Harbor12345", "P@ssw0rd123456!", "aaaaaaaaaaaaaaaaaaaa", "qwertyuiop123456", "zyxwvutsrqponm",
			"Margarethe2026!", "horsehorsehorse", "491705550183", "Summer2026!!!", "administrator1", "1qaz2wsx3edc",
		},
		false: {"", "x7!kQ2pzR9vb", "lamp otter gravel sings", "9f2c41d07be8a3561c0d", "my password rides a green tram"},
	} {
		for _, password := range passwords {
			if IsWeakPassword("margarethe", password) != weak {
				t.Errorf("%q should count as weak: %v", password, weak)
			}
		}
	}
}
