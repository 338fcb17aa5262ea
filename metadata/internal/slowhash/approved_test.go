package slowhash

import "testing"

func TestApprovedHash(t *testing.T) {
	const known = "$pbkdf2-sha256$600000$30313233343536373839616263646566$91828083f760ed60bb550e24f3e89aa29bbcb27c4219d034c4c4f03c2e6db9d9" // by Python's hashlib
	for password, want := range map[string]bool{"correct horse": true, "correct horsf": false, "correct horse\x00": false} {
		if Matches([]byte(known), password) != want {
			t.Errorf("%q should match: %t", password, want)
		}
	}
}
