// Package budget bounds unfinished uploads while their bytes arrive.
//
// An upload ends once it is too large for a quota. But the uploads of a team may exceed its quota together, since many jobs send the
// same layer, which will count once. So their sum is bounded by the free space: see allowance. A node knows what is on record, and
// what arrives through itself. What arrives through other nodes lowers the free space, and with it the bound.
package budget

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"sync"
	"time"

	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/consensus/util/share"
	"github.com/atollregistry/atoll/gateway/limit"
	"github.com/atollregistry/atoll/gateway/oci/refusal"
	"github.com/atollregistry/atoll/metadata/policy"
)

const (
	// minAllowance lets small pushes use a cluster's last bytes.
	minAllowance = 16 << 20
	// heldPerFree is how many bytes a team without a quota may hold for each one that is still free: three quarters of the space.
	heldPerFree = 3
	// Counting reads all uploads. So it is repeated once a creditShare of what was left has arrived, or after creditLife.
	creditShare = 8
	creditLife  = 10 * time.Second
	// minCredit is by how much a team may exceed its allowance.
	minCredit = 256 << 10
)

// ErrExceeded is in every refusal. Nobody will continue such an upload.
var ErrExceeded = errors.New("the upload is over its budget")

// Records is what the budget needs of *metadata.Store.
type Records interface {
	LocalPolicy() *policy.Compiled
	CheckBlobSize(ctx context.Context, repository string, size uint64) error
	UploadBytes(ctx context.Context, scope string) (map[string]uint64, error)
	CancelAbandonedUploads(ctx context.Context, scope string) (bytes uint64, err error)
}

// Room is what the budget needs of *blobstore.Store.
type Room interface {
	Pushable() uint64
	PushableBeside(unrecorded uint64) (all, beforeEviction uint64)
}

// Budget is one node's account of unfinished uploads. It is safe for concurrent use.
type Budget struct {
	records Records
	room    Room

	mu    sync.Mutex // also guards the counts of teams and meters
	teams map[policy.Quota]*team
}

// team is the repositories under one quota or, without one, with one first element.
type team struct {
	meters int
	// arriving are the bytes of running requests that are not on record.
	arriving uint64
	// credit is what may arrive until the next count.
	credit  int64
	counted time.Time
}

// New returns a Budget.
func New(records Records, room Room) *Budget {
	return &Budget{records: records, room: room, teams: map[policy.Quota]*team{}}
}

// Meter reads the body of one request.
type Meter struct {
	budget     *Budget
	ctx        context.Context
	body       io.Reader
	repository string
	// quota is the smallest that binds. Without one, it has only the team's scope.
	quota policy.Quota
	team  *team
	// safeSize is the size up to which no quota can refuse the blob alone.
	safeSize uint64
	// size is that of the blob so far, and announced the least that it will have.
	size, announced uint64
	arriving        uint64
}

// Meter counts the bytes that follow the first size bytes of a blob. The client has announced at least so many more. The caller must
// call Close.
func (b *Budget) Meter(ctx context.Context, repository string, size, more uint64, body io.Reader) *Meter {
	m := &Meter{budget: b, ctx: ctx, body: body, repository: repository, size: size, announced: size + more, safeSize: math.MaxUint64}
	m.quota.Scope = policy.Scope{Name: policy.ProjectName(repository), Tree: true}
	for _, quota := range b.records.LocalPolicy().Quotas(repository) {
		if quota.Bytes == 0 {
			continue
		}
		m.safeSize = min(m.safeSize, quota.Bytes)
		if quota.Name != "" && (m.quota.Bytes == 0 || quota.Bytes < m.quota.Bytes) { // That of the cluster is no team's.
			m.quota = quota
		}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.teams[m.quota] == nil {
		maps.DeleteFunc(b.teams, func(_ policy.Quota, t *team) bool { return t.meters == 0 && time.Since(t.counted) > creditLife })
		b.teams[m.quota] = &team{}
	}
	m.team = b.teams[m.quota]
	m.team.meters++
	return m
}

// Read implements io.Reader. It fails with ErrExceeded.
func (m *Meter) Read(p []byte) (int, error) {
	if size := max(m.size, m.announced); size > m.safeSize {
		if err := m.budget.records.CheckBlobSize(m.ctx, m.repository, size); err != nil {
			return 0, fmt.Errorf("%w: %w", ErrExceeded, err)
		}
	}
	n, err := m.body.Read(p)
	m.size += uint64(n)
	if arriving, covered := m.spend(n); !covered && n > 0 {
		if err := m.count(arriving); err != nil {
			return 0, err
		}
	}
	return n, err
}

// spend returns all that is arriving for the team, and whether its credit covers the bytes.
func (m *Meter) spend(bytes int) (arriving uint64, covered bool) {
	m.budget.mu.Lock()
	defer m.budget.mu.Unlock()
	m.arriving += uint64(bytes)
	m.team.arriving += uint64(bytes)
	m.team.credit -= int64(bytes)
	return m.team.arriving, m.team.credit >= 0 && time.Since(m.team.counted) <= creditLife
}

// count renews the team's credit, or refuses. Its abandoned uploads give way first.
func (m *Meter) count(arriving uint64) error {
	scope := m.quota.String()
	recorded, err := m.budget.records.UploadBytes(m.ctx, scope)
	if err != nil {
		return err
	}
	held := recorded[scope] + arriving
	free, beforeEviction := m.budget.room.PushableBeside(arriving)
	allowed := allowance(m.quota.Bytes, free, beforeEviction)
	if held > allowed {
		freed, err := m.budget.records.CancelAbandonedUploads(m.ctx, scope)
		if err != nil {
			return err
		}
		held -= min(freed, held)
	}
	if held > allowed && m.budget.room.Pushable() > 0 { // If nothing can be placed, the blob store waits, or says why.
		m.Recorded() // These bytes are given up, and need not cost the team's other uploads too.
		return m.refuse(held)
	}
	m.budget.mu.Lock()
	defer m.budget.mu.Unlock()
	m.team.credit = int64(max(minCredit, (allowed-min(held, allowed))/creditShare))
	m.team.counted = time.Now()
	return nil
}

// allowance returns what a team's unfinished uploads may hold, given what can still be pushed. Beyond a quota, they get half of the space
// that costs nobody's history.
func allowance(quota, free, freeBeforeEviction uint64) uint64 {
	if quota == 0 {
		return max(minAllowance, heldPerFree*free)
	}
	return max(minAllowance, quota, freeBeforeEviction)
}

func (m *Meter) refuse(held uint64) error {
	cause, bound, remedy := layout.ErrNoSpace, "their share of the free space", "add capacity, or to set a quota that covers them"
	if m.quota.Bytes > 0 { // The push may fit once others have ended, so the client should try again.
		cause, bound, remedy = limit.ErrClientBusy, "the quota of "+policy.FormatBytes(m.quota.Bytes)+" and "+bound, "raise the quota"
	}
	met := fmt.Sprintf("unfinished uploads to %s have reached %s, which uses up %s", m.quota.Scope, policy.FormatBytes(held), bound)
	party := share.PartyOf(m.ctx)
	party.Pressure.Note("unfinished uploads", func() string {
		return fmt.Sprintf("%s, so %s was refused: 'atoll repository upload list' shows them", met, party)
	})
	message := met + ": if there are others, wait for them or have an owner run 'atoll repository upload cancel'; else ask an operator to " + remedy
	return refusal.New(fmt.Errorf("%w: %w", ErrExceeded, cause), message, nil)
}

// Recorded says that what was read so far is on record.
func (m *Meter) Recorded() {
	m.budget.mu.Lock()
	defer m.budget.mu.Unlock()
	m.team.arriving -= m.arriving
	m.arriving = 0
}

// Close ends the request.
func (m *Meter) Close() {
	m.Recorded()
	m.budget.mu.Lock()
	defer m.budget.mu.Unlock()
	m.team.meters--
}
