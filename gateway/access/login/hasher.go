package login

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"runtime"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"golang.org/x/crypto/bcrypt"
	"golang.org/x/sync/singleflight"

	"github.com/atollregistry/atoll/consensus/util/bounded"
	"github.com/atollregistry/atoll/gateway/limit"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

const (
	// ProvenFor is how long a verified password is remembered, maxProven how many are.
	ProvenFor = 10 * time.Minute
	maxProven = 1 << 14
	// hashWait is how long a login waits to be hashed, waitingPerHash how many may wait per running hash. A hash takes
	// some 60 ms.
	hashWait       = 5 * time.Second
	waitingPerHash = 64
)

// Hasher verifies passwords against bcrypt hashes. Since that is expensive by design, only a few run at a time, equal
// checks share one, and verified passwords are remembered, by a keyed hash, not in plain text.
type Hasher struct {
	secret  [32]byte // random for each process
	proven  *lru.Cache[[sha256.Size]byte, time.Time]
	flight  singleflight.Group
	running *limit.Limiter
	now     func() time.Time
	// Check does the expensive comparison; tests count it. Without a hash it takes as long as with one of
	// metadata.PasswordCost.
	Check func(hash []byte, password string) bool
	// cost is the highest bcrypt cost in use, and Spend does the work of one hash; see equalizeCost.
	cost  func() int
	Spend func(cost int)
}

func newHasher(m limit.Metrics, now func() time.Time) *Hasher {
	proven := bounded.Cache[[sha256.Size]byte, time.Time](maxProven)
	atOnce := int64(max(1, runtime.GOMAXPROCS(0)/2)) // leave processor time for transfers
	h := &Hasher{proven: proven, running: limit.NewNamed("checks of passwords", atOnce, hashWait, ErrBusy, m), now: now, Check: checkPassword, Spend: spendHash}
	h.cost = func() int { return metadata.PasswordCost }
	h.running.MaxWaiting = waitingPerHash * atOnce
	_, _ = rand.Read(h.secret[:]) // never fails: see its documentation
	return h
}

func checkPassword(hash []byte, password string) bool {
	_, right := metadata.CheckLogin(&proto.Account{PasswordHash: hash}, password, time.Time{})
	return right
}

// known reports whether the password was verified recently.
func (h *Hasher) known(name string, hash []byte, password string) bool {
	since, found := h.proven.Get(h.key(name, hash, password))
	return found && h.now().Sub(since) < ProvenFor
}

// verify checks a password against a hash; nil if nobody has the name. It fails with ErrBusy if that would take too
// long, and with the context's error.
func (h *Hasher) verify(ctx context.Context, name string, hash []byte, password string) (bool, error) {
	key := h.key(name, hash, password)
	answer := h.flight.DoChan(string(key[:]), func() (any, error) {
		// It outlives the first caller, since others share the result. The limiter bounds it.
		release, err := h.running.Acquire(context.WithoutCancel(ctx), 1)
		if err != nil {
			return false, err
		}
		defer release()
		right := h.Check(hash, password)
		h.equalizeCost(hash)
		if right {
			h.proven.Add(key, h.now())
		}
		return right, nil
	})
	select {
	case <-ctx.Done():
		return false, ctx.Err()
	case result := <-answer:
		right, _ := result.Val.(bool)
		return right, result.Err
	}
}

// ownHash returns a new hash of a verified password, which stays verified. It fails like verify.
func (h *Hasher) ownHash(ctx context.Context, name, password string) ([]byte, error) {
	release, err := h.running.Acquire(ctx, 1)
	if err != nil {
		return nil, err
	}
	defer release()
	hash, err := metadata.OwnHash(password)
	if err != nil {
		return nil, err
	}
	h.proven.Add(h.key(name, hash, password), h.now())
	return hash, nil
}

// equalizeCost does the rest of the work that the most expensive hash would have taken: otherwise timing reveals which users
// exist, and which are in a password file with another cost. Each step doubles the work.
func (h *Hasher) equalizeCost(hash []byte) {
	cost, err := bcrypt.Cost(hash)
	if err != nil { // There is no hash, or that of an imported password.
		cost = metadata.PasswordCost
	}
	for ; cost < h.cost(); cost++ {
		h.Spend(cost)
	}
}

func spendHash(cost int) { _, _ = bcrypt.GenerateFromPassword([]byte("nobody's"), cost) }

// key identifies a name, hash and password in memory. It includes the name, since unknown users all have the same empty
// hash: if their checks were shared, two of them would take less time than two known users, which would reveal who
// exists.
func (h *Hasher) key(name string, hash []byte, password string) (key [sha256.Size]byte) {
	mac := hmac.New(sha256.New, h.secret[:])
	for _, part := range []string{name, string(hash)} {
		mac.Write(binary.BigEndian.AppendUint32(nil, uint32(len(part))))
		mac.Write([]byte(part))
	}
	mac.Write([]byte(password))
	mac.Sum(key[:0])
	return key
}
