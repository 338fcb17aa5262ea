package standby

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/standbys"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

// A token is tokenPrefix, its name, an underscore and its secret.
const tokenPrefix = "atoll_standby_"

// nameOfToken returns an empty string for a text that is no token.
func nameOfToken(token string) string {
	if parts := tokenForm.FindStringSubmatch(token); parts != nil {
		return parts[1]
	}
	return ""
}

var tokenForm = regexp.MustCompile(`^` + tokenPrefix + `([a-z0-9-]+)_[A-Z2-7]+$`)

func (s *Site) addToken(ctx context.Context, name string) (standbys.StandbyToken, error) {
	name = cmp.Or(name, strings.ToLower(rand.Text()[:8]))
	token := tokenPrefix + name + "_" + rand.Text()
	sum := sha256.Sum256([]byte(token))
	err := s.Store.PutStandbyToken(ctx, &proto.StandbyToken{Name: name, Sha256: sum[:]})
	if errors.Is(err, metadata.ErrChanged) {
		err = refused("there is a standby token %s already: remove it, or choose another name", name)
	}
	return standbys.StandbyToken{Name: name, Created: time.Now().UTC(), Token: token}, err
}

// removeToken also takes the id of a cluster, whose token then stays.
func (s *Site) removeToken(ctx context.Context, name string) error {
	if err := s.Store.CatchUp(ctx); err != nil {
		return err
	}
	remove := s.Store.DeleteStandbyToken
	switch {
	case slices.ContainsFunc(s.Store.LocalStandbyTokens(), func(t *proto.StandbyToken) bool { return t.GetName() == name }):
	case slices.ContainsFunc(s.Store.LocalStandbys(), func(report *proto.StandbyReport) bool { return report.GetName() == name }),
		slices.ContainsFunc(s.leftBehind(), func(site standbys.OtherSite) bool { return site.Cluster == name }):
		remove = s.Store.ForgetSite
	case s.Store.IsPrimary() && name == s.Store.LocalSite().GetPartner().GetCluster():
		remove = s.forgetOldPrimary
	default:
		return &api.Error{Status: http.StatusNotFound, Code: "standby_unknown", Message: "there is no standby token " + name + ": 'atoll standby status' lists them"}
	}
	if err := remove(ctx, name); err != nil {
		return err
	}
	return s.Store.CatchUp(ctx)
}

// forgetOldPrimary ends the wait for it. It is still fenced if it returns.
func (s *Site) forgetOldPrimary(ctx context.Context, cluster string) error {
	site, err := s.currentSite(ctx)
	if err == nil {
		err = s.Store.ForgetSite(ctx, cluster)
	}
	if err != nil || site.GetRole() != rolePrimary {
		return err
	}
	site.Partner = nil
	return s.Store.PutSite(ctx, &proto.PutSite{Site: site})
}

// accepts reports whether a token is valid, by this node's state.
func (s *Site) accepts(token string) bool {
	sum := sha256.Sum256([]byte(token))
	return slices.ContainsFunc(s.Store.LocalStandbyTokens(), func(t *proto.StandbyToken) bool {
		return subtle.ConstantTimeCompare(t.GetSha256(), sum[:]) == 1
	})
}
