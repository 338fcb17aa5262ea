package harbor

import (
	"errors"
	"io/fs"
	"os"
	"time"

	"github.com/atollregistry/atoll/consensus/util/textfile"
	"github.com/atollregistry/atoll/gateway/api/configfile"
)

// minSecretByHand is the length below which a cluster refuses a secret as too weak for a fast hash.
const minSecretByHand = 32

// giveSecret gives a robot that can log in its hash, or else the file that is to have its secret.
func (t *translation) giveSecret(about string, r robot, made *configfile.Robot) {
	hash := t.Hashes.robot(r.ID, r.Name)
	switch {
	case t.isOutdated(about, hash, t.Hashes.isCurrent("robot", r.ID, r.Updated)):
		return
	case hash != "":
		made.SecretHash.Text = hash
	case r.Disable:
		t.note(about, "it is disabled, so it comes without a secret")
		t.unchecked[r.Name] = r.Updated
		return
	default:
		made.Secret = t.secret(r.Name, "the secret of "+r.Name)
		if !t.checkByHand(about, r, made.Secret.File) {
			made.Secret = configfile.Secret{}
			return
		}
	}
	if r.Expires != -1 {
		made.Expires = time.Unix(r.Expires, 0).UTC().Format(time.RFC3339)
	}
}

// checkByHand logs in to Harbor with the secret in a file. It reports whether that is right, or is yet to be supplied.
func (t *translation) checkByHand(about string, r robot, file string) bool {
	if _, err := os.Stat(file); errors.Is(err, fs.ErrNotExist) || t.err != nil {
		t.unchecked[r.Name] = r.Updated
		return true
	}
	secret, err := textfile.ReadSecret(file)
	if err != nil {
		t.lose(about, "put its secret there, or give --secrets", "it comes without a secret: %v", err)
		return false
	}
	accepted, err := t.client.accepts(t.ctx, r.Name, secret)
	t.err = err
	t.values["file:"+file] = secret
	if !accepted {
		t.lose(about, "put the current one there, or give --secrets", "Harbor refuses the secret in %s, so it comes without one", file)
	}
	if accepted && len(secret) < minSecretByHand {
		t.lose(about, "give --secrets, which takes the hash of any secret", "the secret in %s is too short to be given by hand, so it comes without one", file)
		return false
	}
	return accepted
}

// passwordHash returns that of a user in Harbor's database, if the operator has given it.
func (t *translation) passwordHash(about string, u user) configfile.Value {
	hash := t.Hashes.user(u.ID, u.Username)
	if t.isOutdated(about, hash, t.Hashes.isCurrent("user", u.ID, u.Updated)) {
		return configfile.Value{}
	}
	return configfile.Value{Text: hash}
}

// isOutdated notes an account that the query's output does not fit, and reports whether it has a hash that must not be used.
func (t *translation) isOutdated(about, hash string, current bool) bool {
	const remedy = "run the query for --secrets again"
	switch {
	case t.Hashes == nil:
	case hash == "":
		t.note(about, "the file of --secrets has no hash for it: %s", remedy)
	case !current:
		t.lose(about, remedy, "its hash is left out, since it has changed after the query, or the file of --secrets is from another Harbor")
		return true
	}
	return false
}
