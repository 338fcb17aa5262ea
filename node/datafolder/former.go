package datafolder

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"

	"github.com/atollregistry/atoll/consensus/util/durable"
)

// Shards outlive the metadata and the id of their node. This file gives those up, and leaves the shards where they are.

const (
	// damagedDir has the last log and state that were given up. damageNote, in the state's folder, says that they should be.
	damagedDir = "damaged"
	damageNote = "damaged"
	// credentialsFile belongs to package identity, and claimFile, in ShardsDir, to the blob store.
	credentialsFile = "certificate.json"
	claimFile       = "disk.json"
	membershipFile  = "membership.json"
)

// Membership is what a node must know of its cluster without its state.
type Membership struct {
	// Addresses are the cluster addresses of the other nodes.
	Addresses []string `json:"addresses"`
	// Hosts has the last IP addresses of the names in them.
	Hosts map[string][]netip.Addr `json:"hosts,omitempty"`
	// Tokens name the join tokens with which the node has run.
	Tokens []string `json:"tokens"`
}

// Membership returns what was last saved; ok is false if there is nothing readable.
func (f *Folder) Membership() (m Membership, ok bool) {
	content, err := os.ReadFile(filepath.Join(f.Path, membershipFile))
	ok = err == nil && json.Unmarshal(content, &m) == nil
	return m, ok
}

// SaveMembership replaces it.
func (f *Folder) SaveMembership(m Membership) error {
	content, err := json.Marshal(m)
	if err != nil {
		return err
	}
	return durable.WriteFile(filepath.Join(f.Path, membershipFile), append(content, '\n'))
}

// NoteDamage tells the next process that the metadata in a data folder is damaged, which it may not find when it opens that.
func NoteDamage(path string, damage error) error {
	return durable.WriteFile(filepath.Join(path, StateDir, damageNote), []byte(damage.Error()))
}

// TakeDamageNote returns and deletes what NoteDamage has left; empty for nothing.
func TakeDamageNote(path string) string {
	file := filepath.Join(path, StateDir, damageNote)
	note, err := os.ReadFile(file)
	if err != nil || os.Remove(file) != nil {
		return ""
	}
	return string(note)
}

// GiveUpMetadata moves log and state aside, so that the node gets them from the others at its next start. If it is interrupted, what is
// left either works or counts as damaged again.
func (f *Folder) GiveUpMetadata() (aside string, err error) {
	next := f.Identity
	next.Rejoining = true
	if err := f.WriteIdentity(next); err != nil {
		return "", err
	}
	aside = filepath.Join(f.Path, damagedDir)
	if err := os.RemoveAll(aside); err != nil {
		return "", err
	}
	return aside, f.moveInto(aside, StateDir, RaftDir)
}

func (f *Folder) moveInto(aside string, names ...string) error {
	if err := os.MkdirAll(aside, 0o700); err != nil {
		return err
	}
	for _, name := range names {
		if err := MoveAside(filepath.Join(f.Path, name), filepath.Join(aside, name)); err != nil {
			return err
		}
	}
	return nil
}

func (f *Folder) formerDir() string { return filepath.Join(f.Path, "superseded-"+f.Identity.ID) }

// GiveUpID moves all aside that belongs to the node's id, and gives the folder a new one. If it is interrupted, Open completes it.
func (f *Folder) GiveUpID() error {
	if err := f.moveInto(f.formerDir(), RaftDir, StateDir, credentialsFile, membershipFile, IdentityFile); err != nil {
		return fmt.Errorf("give up the former id of data folder %s: %w", f.Path, err)
	}
	return f.create(f.Identity.Name)
}

func (f *Folder) isGivingUpID() bool {
	_, err := os.Stat(f.formerDir())
	return err == nil
}

// hasClaim reports whether the shards say whose they are.
func (f *Folder) hasClaim() bool {
	_, err := os.Stat(filepath.Join(f.Path, ShardsDir, claimFile))
	return !errors.Is(err, fs.ErrNotExist)
}
