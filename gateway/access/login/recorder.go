package login

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/gateway/oci/refusal"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// Records keeps what issuers and directories said at logins. *metadata.Store does.
type Records interface {
	// PutLogin adds or renews a record.
	PutLogin(ctx context.Context, login *proto.LoginRecord) error
	// LocalLogin returns a record. It fails with ErrLoginUnknown.
	LocalLogin(subject, id string) (*proto.LoginRecord, error)
	// LocalLastLogin returns a subject's newest record. It fails with ErrLoginUnknown.
	LocalLastLogin(subject string) (*proto.LoginRecord, error)
}

const (
	// maxListedBytes is how much room a token or a session has for groups. It keeps tokens well below the 4 KiB that proxies allow a header.
	maxListedBytes = 1 << 10
	// maxNeededBytes bounds the groups that are listed even so, when there can be no record.
	maxNeededBytes = 20 << 10
	// RecordLife is how long a login is on record at least, for operators who look for the cause of a refusal.
	RecordLife = 7 * 24 * time.Hour
	// recordPause is how long equal logins of a person cause no further write.
	recordPause = time.Hour
	// recordTimeout is how long a token waits for its record.
	recordTimeout = 2 * time.Second
)

var errNoRecords = errors.New("logins are not recorded here")

// Recorder decides how the groups of outsiders get from their login to later requests. A few are listed in the token or the session.
// Many are in a record that the token or the session names. If no record can be written, as without a quorum, only the
// groups that the current policy needs are listed.
type Recorder struct {
	records  Records
	policy   func() *policy.Compiled
	log      zerolog.Logger
	now      func() time.Time
	findings findings
}

// NewRecorder returns a recorder. records may be nil.
func NewRecorder(records Records, current func() *policy.Compiled, log zerolog.Logger, now func() time.Time) *Recorder {
	return &Recorder{records: records, policy: current, log: log, now: now}
}

// Findings tells of recent logins whose groups could not be recorded.
func (r *Recorder) Findings() (problems, notes []string) { return r.findings.recent() }

// IntoToken gives the claims of a token the groups of who it is for. stale says that there is no quorum. It fails with refusal.ErrDenied.
func (r *Recorder) IntoToken(ctx context.Context, claims *Claims, who Identity, life time.Duration, stale bool) error {
	if !who.Method.BringsGroups() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, recordTimeout)
	defer cancel()
	id, err := r.record(ctx, who, r.now().Add(life), stale)
	switch {
	case fits(who.Subject.Groups, maxListedBytes):
		claims.Groups, claims.Remark = who.Subject.Groups, who.Remark
	case err == nil:
		claims.Login = id
	default:
		current := r.policy()
		claims.Remark, claims.Policy = who.Remark, new(current.Revision())
		claims.Groups, err = r.needed(who, current, err)
		return err
	}
	return nil
}

// intoSession gives a session the groups of who begins it.
func (r *Recorder) intoSession(ctx context.Context, session *proto.Session, who Identity) error {
	groups := who.Subject.Groups
	id, err := r.record(ctx, who, time.UnixMilli(session.GetExpiresUnixMs()), false)
	switch {
	case err == nil && (who.Remark != "" || !fits(groups, maxListedBytes) || !fitsSession(groups)):
		session.LoginId = id
	case fitsSession(groups):
		session.Groups = groups
	case errors.Is(err, metadata.ErrUnavailable) || errors.Is(err, metadata.ErrOutcomeUnknown):
		return err
	default:
		session.Groups, err = r.needed(who, r.policy(), err)
		return err
	}
	return nil
}

// fits reports whether groups take at most so many bytes in a token.
func fits(groups []string, bytes int) bool {
	if len(groups) > bytes {
		return false
	}
	encoded, err := json.Marshal(groups)
	return err == nil && len(encoded) <= bytes
}

// fitsSession reports whether a session can list the groups itself.
func fitsSession(groups []string) bool {
	return len(groups) <= metadata.MaxGroups && fits(groups, maxNeededBytes) &&
		!slices.ContainsFunc(groups, func(group string) bool { return len(group) > maxListedBytes })
}

// needed returns the groups that a policy needs, for a login that cause has kept off the record, and tells the operator.
func (r *Recorder) needed(who Identity, current *policy.Compiled, cause error) ([]string, error) {
	groups := current.NeededGroups(who.Subject)
	unrecorded := fmt.Sprintf("%s is in %d groups, which could not be recorded (%v)", who.Subject, len(who.Subject.Groups), cause)
	if !fitsSession(groups) {
		text := fmt.Sprintf("%s, and the %d of them that the policy names are too many for a token or a session", unrecorded, len(groups))
		r.findings.add(r.log, "refused", "a login was refused: "+text, true)
		return nil, refusal.New(refusal.ErrDenied, text+": tell an operator", nil)
	}
	r.findings.add(r.log, "narrowed", unrecorded+": the login keeps only those that the policy names now, and a rule for another one counts from the next login on", false)
	return groups, nil
}

// record sees to it that a login is on record for as long as something that ends at until can be used, and returns the record's id. The
// id is empty if nothing needs the record and it would tell nothing new.
func (r *Recorder) record(ctx context.Context, who Identity, until time.Time, stale bool) (id string, err error) {
	switch {
	case who.recorded != "": // It outlasts the session, and so whatever comes from that.
		return who.recorded, nil
	case r.records == nil, who.Subject.Workload: // A team can make any number of workloads.
		return "", errNoRecords
	case who.Session != "" && fits(who.Subject.Groups, maxListedBytes) && fitsSession(who.Subject.Groups):
		return "", nil // The use of a session is no new login.
	}
	now, needed := r.now(), until.Add(outlivedFor+tokenSkew)
	login := recordOf(who)
	last, err := r.records.LocalLastLogin(login.GetSubject())
	if err != nil && !errors.Is(err, metadata.ErrLoginUnknown) {
		return "", err
	}
	lasts := last.GetId() == login.GetId() && last.GetExpiresUnixMs() >= needed.UnixMilli()
	if lasts && (stale || now.Sub(time.UnixMilli(last.GetRecordedUnixMs())) < recordPause) {
		return login.GetId(), nil
	}
	if stale {
		return "", metadata.ErrUnavailable
	}
	login.ExpiresUnixMs = max(now.Add(RecordLife).UnixMilli(), needed.Add(recordPause).UnixMilli())
	if err := r.records.PutLogin(ctx, login); err != nil && !lasts {
		return "", err
	}
	return login.GetId(), nil
}

// recordOf returns the record of a login. Its id does not depend on the order of the groups.
func recordOf(who Identity) *proto.LoginRecord {
	groups := slices.Compact(slices.Sorted(slices.Values(who.Subject.Groups)))
	hash := sha256.New()
	for _, text := range append([]string{who.Subject.Name, who.Remark}, groups...) {
		fmt.Fprintf(hash, "%d:%s", len(text), text)
	}
	return &proto.LoginRecord{
		Subject: who.Subject.Compared(), Id: base64.RawURLEncoding.EncodeToString(hash.Sum(nil)), Name: who.Subject.Name, Groups: groups, Remark: who.Remark,
	}
}

// find returns the record that a token or a session names. It fails with metadata.ErrLoginUnknown.
func (r *Recorder) find(subject policy.Subject, id string) (*proto.LoginRecord, error) {
	if r.records == nil {
		return nil, metadata.ErrLoginUnknown
	}
	return r.records.LocalLogin(subject.Compared(), id)
}
